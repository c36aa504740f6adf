# Runs `master_copy_command` with a new path as its last word, and saves that file as `master_copy_dest`.
# The file needs `master_copy_mb` (require_room.yml). If `master_copy_is_corrupt`, nothing is saved or fails.
- name: Check root access
  tinysns.cluster.check_root: {}
  become: true

- name: Copy the data to this machine
  block:
    - name: Create a folder for the copy
      ansible.builtin.import_tasks: room.yml

    - name: Copy the data into that folder
      ansible.builtin.command: "{{ master_copy_command }} {{ master_room.path | quote }}/copy"
      become: true
      register: master_copied
      changed_when: true
      failed_when: master_copied is failed and not master_copy_is_corrupt

    - name: Require room on this machine, if it also has a master
      ansible.builtin.import_tasks: require_room.yml
      delegate_to: localhost
      when: not master_copy_is_corrupt and (tinysns_config ~ '/master.toml') is exists
      vars:
        ansible_become: false
        ansible_connection: local
        master_copy_host: this machine
        master_copy_folder: "{{ master_copy_dest | dirname }}"
        master_copy_mb: "{{ master_measured.stdout | regex_findall('room [0-9]+ [0-9]+ ([0-9]+)') | last }}"
        master_no_room: make room, or add -e backup_folder=FOLDER with a folder on another disk.

    - name: Download the copy
      tinysns.cluster.download:
        src: "{{ master_room.path }}/copy"
        dest: "{{ master_copy_dest }}"
      become: false
      register: master_downloaded
      when: not master_copy_is_corrupt
  always:
    - name: Remove the copy from the host
      ansible.builtin.file:
        path: "{{ master_room.path }}"
        state: absent
      become: true
      when: master_room.path is defined
