# Creates `master_room`, a private folder in backup_room for a copy of `master_copy_mb`. The caller removes it.
- name: Remove old copies
  ansible.builtin.import_tasks: remove_copies.yml
  become: true

- name: Require room in backup_room
  ansible.builtin.import_tasks: require_room.yml
  vars:
    master_copy_folder: "{{ master_room_parent }}"
    master_no_room: >-
      make room, or add -e backup_room=FOLDER with a folder on another disk. See "Full disks" in docs/recovery.md.

- name: Create a private folder on the host
  ansible.builtin.tempfile:
    state: directory
    path: "{{ master_room_parent }}"
    prefix: tinysns-backup-
  become: false
  register: master_room

- name: Lock that folder until this playbook ends  # without the lock, remove_copies.yml still leaves it for an hour
  tinysns.cluster.hold_lock:
    path: "{{ master_room.path | quote }}/."
    who: "{{ lookup('pipe', 'echo $(id -un 2>/dev/null)@$(uname -n)') }}"
    then: rm -rf --one-file-system {{ master_room.path | quote }}  # a killed playbook must leave no copy
  become: false
  when: not ansible_check_mode
