# Backs up all data to backups/ on this machine. The service continues.
# A standby makes the copy. It contains every write that was acknowledged before the playbook started. To save it to
# another folder, set backup_folder. The standby needs space for the copy in backup_room.
- name: The state is backed up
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
  tasks:
    - name: Every host that answers says who leads and who stands by
      ask:
        command: /usr/local/bin/sns status --json
      register: backup_status
      failed_when: false
      ignore_unreachable: true

    - name: A standby serves
      ansible.builtin.assert:
        that:
          - backup_cluster.leader | default('', true) != ''
          - backup_standbys | length > 0
        fail_msg: >-
          No master leads, or none stands by, so nothing was backed up: what was acknowledged last may be on a host that
          does not answer. See playbooks/status.yml. The state of one host as it is: `sudo sns backup FILE` there.
        quiet: true
      run_once: true

    - name: The backup is made and brought here
      delegate_to: "{{ backup_host }}"
      run_once: true
      block:
        - name: There is a folder for it that only we can read
          ansible.builtin.tempfile:
            state: directory
            path: "{{ backup_room }}"
            prefix: tinysns-backup-
          become: false
          register: backup_remote

        - name: The state is copied and read from end to end
          ansible.builtin.command: >-
            /usr/local/bin/sns backup --at-least {{ backup_leader.commit_index }} {{ backup_remote.path }}/sns.db
          become: true
          register: backup_made
          changed_when: true

        - name: There is a folder for backups here
          ansible.builtin.file:
            path: "{{ backup_folder | realpath }}"
            state: directory
            mode: "0700"
          delegate_to: localhost
          become: false
          vars: &here  # overrides the values of the inventory, which are for the hosts
            ansible_become: false
            ansible_connection: local

        - name: The name of this one is settled
          ansible.builtin.set_fact:
            backup_file: "{{ backup_folder | realpath }}/{{ backup_name }}"

        - name: It comes here  # as .part until it is complete
          ansible.builtin.fetch:
            src: "{{ backup_remote.path }}/sns.db"
            dest: "{{ backup_file }}.part"
            flat: true
          become: false

        - name: Only its owner can read it
          ansible.builtin.file:
            path: "{{ backup_file }}.part"
            mode: "0600"
          delegate_to: localhost
          become: false
          vars: *here

        - name: It is whole
          ansible.builtin.command:
            argv: [mv, "{{ backup_file }}.part", "{{ backup_file }}"]
            creates: "{{ backup_file }}"
          delegate_to: localhost
          become: false
          vars: *here
      always:
        - name: Nothing of it stays on the host
          ansible.builtin.file:
            path: "{{ backup_remote.path }}"
            state: absent
          become: true
          when: backup_remote.path is defined

    - name: What was done, and what comes next
      ansible.builtin.debug:
        msg:
          - "file      {{ backup_file }}"
          - "from      {{ backup_host }}, cluster {{ backup_found.cluster_id }}"
          - "users     {{ backup_found.users }}, with {{ backup_found.follows }} follows"
          - "posts     {{ backup_found.posts }}"
          - "next      keep a copy on another machine; playbooks/restore.yml -e restore_from=FILE goes back to it"
      run_once: true
