# Runs `master_copy_command` with a new path as its last word, and saves that file as `master_copy_dest`.
- name: Check root access
  tinysns.cluster.check_root: {}
  become: true

- name: Copy the data to this machine
  block:
    - name: Create a private folder on the host
      ansible.builtin.tempfile:
        state: directory
        path: "{{ backup_remote_folder }}"
        prefix: tinysns-backup-
      become: false
      register: master_room

    - name: Copy the data into that folder
      ansible.builtin.shell: umask 022 && {{ master_copy_command }} {{ master_room.path | quote }}/copy
      become: true
      register: master_copied
      changed_when: true

    - name: Download the copy
      tinysns.cluster.download:
        src: "{{ master_room.path }}/copy"
        dest: "{{ master_copy_dest }}"
      become: false
      register: master_downloaded
  always:
    - name: Remove the copy from the host
      ansible.builtin.file:
        path: "{{ master_room.path }}"
        state: absent
      become: true
      when: master_room.path is defined
