# Part of playbooks/backup.yml: runs `master_copy_command` on `backup_host`, or on the next if its data is corrupt.
- name: Create and download the backup
  ansible.builtin.import_tasks: download.yml
  delegate_to: "{{ backup_host }}"
  run_once: true
  vars:
    master_copy_host: "{{ backup_host }}"
    master_copy_mb: $(database_mb {{ tinysns_config | quote }})
    master_copy_dest: "{{ backup_path }}/{{ backup_name }}"

- name: Go on without a host whose data is corrupt
  when: master_copy_is_corrupt
  block:
    - name: Note that host
      ansible.builtin.set_fact:
        master_corrupt_hosts: "{{ master_corrupt_hosts | default([]) + [backup_host] }}"
        master_corruptions: "{{ master_corruptions | default([]) + [master_corruption] }}"
      run_once: true
      vars:
        master_corruption: >-
          {{ backup_host }}: {{ master_copied.stderr | regex_replace('(?s)^.*?Error: |; if `sudo dmesg.*', '') }}

    - name: Require another host
      ansible.builtin.assert:
        that: backup_candidates | length > 0
        fail_msg: >-
          Nothing was backed up, because every host that serves has corrupt data. {{ master_corruptions | join('. ') }}.
          If `sudo dmesg` shows read errors, repair the disks first. Otherwise, see "Corrupt backups" in
          docs/recovery.md.
        quiet: true
      run_once: true

- name: Back up the next host  # in the block, all its tasks would inherit the condition
  ansible.builtin.include_tasks: back_up.yml
  when: master_copy_is_corrupt
