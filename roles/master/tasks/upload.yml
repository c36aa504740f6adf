# Part of playbooks/restore.yml: uploads `master_copy_src` of `master_upload_mb` to `master_copy_dest`, and runs
# `master_copy_command` with that path as its last word. The command moves the file away.
# Errors call the file `master_copy_name`.
- name: Remove the upload of an interrupted restore
  ansible.builtin.file:
    path: "{{ master_copy_dest }}"
    state: absent
  become: true

- name: Upload the backup, and prepare it
  block:
    - name: Create a folder for the upload
      ansible.builtin.import_tasks: room.yml
      vars:
        master_copy_mb: "{{ master_upload_mb }}"

    - name: Require room beside the data
      ansible.builtin.import_tasks: require_room.yml
      vars:
        master_copy_folder: "{{ master_copy_dest | dirname }}"
        master_copy_mb: >-
          $(moving_mb {{ master_upload_mb }} {{ master_room_parent | quote }} {{ master_copy_folder | quote }})
        master_no_room: >-
          make room. To delete the present data first, see "Move to a new cluster" in docs/operations.md.

    - name: Upload the backup
      ansible.builtin.copy:
        src: "{{ master_copy_src }}"
        dest: "{{ master_copy_dest }}"
        mode: "0600"
      become: true
      vars:
        ansible_remote_tmp: "{{ master_room.path }}"  # in the home folder, an interrupted upload would stay
      when: not ansible_check_mode

    - name: Check the backup and assign it to the new cluster
      ansible.builtin.command: "{{ master_copy_command }} {{ master_copy_dest | quote }}"
      become: true
      register: master_prepared
      changed_when: master_prepared.rc | default(1) == 0
      failed_when: false

    - name: Require a backup that the host accepts
      ansible.builtin.assert:
        that: master_prepared is skipped or master_prepared is changed
        fail_msg: >-
          Nothing was replaced, because {{ inventory_hostname }} cannot restore the backup:
          {{ master_prepared.stderr | default(master_prepared.msg | default('')) | regex_replace('^Error: ', '')
             | replace('--salvage ' ~ master_copy_dest | quote, '--salvage ' ~ master_copy_name | quote)
             | replace(master_copy_dest, master_copy_name) }}
        quiet: true
  always:
    - name: Remove what is left of the upload
      ansible.builtin.file:
        path: "{{ item }}"
        state: absent
      become: true
      loop: "{{ [master_copy_dest, master_room.path] if master_room.path is defined else [] }}"
