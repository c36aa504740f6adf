# Backs up all data to backups/ on this machine. The service continues.
# A standby makes the copy. It contains every write that was acknowledged before the playbook started. To save it to
# another folder, set backup_folder. The standby needs space for the copy in backup_room.
# Release 0.1.0 cannot copy its data while it runs. Stop it, and the playbook saves the data folder of every master.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml

- name: Back up the data
  hosts: router:masters
  gather_facts: false
  vars:
    backup_folder: "{{ playbook_dir }}/../backups"
    backup_room: /var/tmp  # on the standby, until the copy is here
    backup_answers: >-
      {{ ansible_play_hosts_all | map('extract', hostvars, 'backup_status') | selectattr('stdout', 'defined')
         | map(attribute='stdout') | select('match', '{') }}
    backup_cluster: "{{ backup_answers | default(['{}'], true) | first | from_json }}"
    backup_masters: "{{ backup_cluster.masters | default([]) }}"
    backup_leader: "{{ backup_masters | selectattr('name', 'eq', backup_cluster.leader | default('', true)) | first }}"
    backup_away: >-  # unreachable from here, but they may serve
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('backup_status.unreachable', 'defined')
         | map(attribute='inventory_hostname') }}
    backup_standbys: >-
      {{ backup_masters | selectattr('serving') | rejectattr('name', 'in', [backup_cluster.leader] + backup_away)
         | sort(attribute='applied_index') | map(attribute='name') }}
    backup_host: "{{ backup_standbys | last }}"
    backup_found: "{{ backup_made.stdout | from_json }}"
    backup_name: "{{ now(utc=true, fmt='%Y%m%dT%H%M%SZ') }}-{{ backup_found.applied_index }}.db"
    backup_is_offline: >-
      {{ ansible_play_hosts_all | map('extract', hostvars, 'backup_status') | selectattr('stdout', 'defined')
         | selectattr('stdout', 'eq', 'unsupported') | length > 0 and not backup_cluster.get('leader') }}
  tasks:
    - name: Read the status on every reachable host
      tinysns.cluster.ask:
        command: |
          /usr/local/bin/sns backup --help >/dev/null 2>&1
          if [ $? = 2 ]; then echo unsupported; else /usr/local/bin/sns status --json; fi
      register: backup_status
      failed_when: false
      ignore_unreachable: true

    - name: Save the data folders of a release without `sns backup`
      ansible.builtin.include_role:
        name: tinysns.cluster.master
        tasks_from: archive.yml
      when: backup_is_offline

    - name: End after saving the data folders
      ansible.builtin.meta: end_play
      when: backup_is_offline

    - name: Require a leader and a standby
      ansible.builtin.assert:
        that:
          - backup_cluster.leader | default('', true) != ''
          - backup_standbys | length > 0
        fail_msg: >-
          Nothing was backed up, because there is no leader or no standby: run playbooks/status.yml. To save the data of
          one host, which may lack the newest writes, run `sudo sns backup FILE` there.
        quiet: true
      run_once: true

    - name: Create and download the backup
      delegate_to: "{{ backup_host }}"
      run_once: true
      block:
        - name: Check root access
          tinysns.cluster.check_root: {}
          become: true

        - name: Create a private folder on the standby
          ansible.builtin.tempfile:
            state: directory
            path: "{{ backup_room }}"
            prefix: tinysns-backup-
          become: false
          register: backup_remote

        - name: Copy the data and check the copy
          ansible.builtin.command: >-
            /usr/local/bin/sns backup --at-least {{ backup_leader.commit_index }} {{ backup_remote.path }}/sns.db
          become: true
          register: backup_made
          changed_when: true

        - name: Download the backup
          tinysns.cluster.download:
            src: "{{ backup_remote.path }}/sns.db"
            dest: "{{ backup_folder | realpath }}/{{ backup_name }}"
          become: false
          register: backup_file
      always:
        - name: Remove the copy from the standby
          ansible.builtin.file:
            path: "{{ backup_remote.path }}"
            state: absent
          become: true
          when: backup_remote.path is defined

    - name: Show the result
      ansible.builtin.debug:
        msg:
          - "file      {{ backup_file.dest }}"
          - "from      {{ backup_host }}, cluster {{ backup_found.cluster_id }}"
          - "users     {{ backup_found.users }}, with {{ backup_found.follows }} follows"
          - "posts     {{ backup_found.posts }}"
          - "next      keep a copy on another machine; playbooks/restore.yml -e restore_from=FILE restores it"
      run_once: true
