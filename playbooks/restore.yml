# Restores a backup into a new cluster: ansible-playbook playbooks/restore.yml -e restore_from=FILE
# Run deploy.yml on the hosts first. If they hold a cluster with users, confirm with -e restore_replaces=CLUSTER_ID. The
# old data stays on each host, in another directory. If the playbook is interrupted, run the same command again.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml
  vars:
    invocation_uses: [restore_from, restore_replaces, retention_confirm, backup_room, tinysns_config, verify_seconds]

- name: Lock the service
  ansible.builtin.import_playbook: parts/take_lock.yml

- name: Check that the service is deployed
  ansible.builtin.import_playbook: parts/require_deployed.yml

- name: Check and prepare the restore
  hosts: slaves
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  vars:
    restore_path: "{{ restore_from | default('') | tinysns.cluster.local_path }}"
    restore_is_decrypted: "{{ restore_plain_path != restore_path }}"
    restore_planned: "{{ restore_held.plan.cluster_id | default('') == restore_plan.cluster_id }}"
    restore_all_held: "{{ ansible_play_hosts | map('extract', hostvars, 'restore_held') }}"
    restore_left: "{{ restore_all_held | tinysns.cluster.interrupted_restores(restore_file.stat.checksum) }}"
    restore_absent: "{{ groups['slaves'] | difference(ansible_play_hosts) | join(', ') }}"
    restore_found: "{{ master_backup_checked.stdout | from_json }}"
    # scripts/check_backup describes this file. It outlasts the hosts' data and destroy.yml.
    restore_record: "{{ cluster_home }}/pki/restores.log"
    restore_inventory: "{{ hostvars[groups['masters'][0]].inventory_file | relpath(cluster_home) }}"
  tasks:
    - name: Decrypt the backup, if ansible-vault has encrypted it
      ansible.builtin.set_fact:
        restore_plain_path: "{{ lookup('tinysns.cluster.decrypted', restore_path) }}"
      run_once: true

    - name: Look for the backup file
      ansible.builtin.stat:
        path: "{{ restore_plain_path }}"
        checksum_algorithm: sha256
      delegate_to: localhost
      vars:
        ansible_become: false
        ansible_connection: local
      run_once: true
      register: restore_file

    - name: Require a backup file
      ansible.builtin.assert:
        that: restore_file.stat.isreg | default(false)
        fail_msg: >-
          Name the backup to restore with -e restore_from=FILE; playbooks/backup.yml keeps them in backups/.
          {{ restore_path ~ ' is not a file.' if restore_from is defined else '' }}
        quiet: true
      run_once: true

    - name: Require all masters
      ansible.builtin.assert:
        that: ansible_play_hosts | length == groups['slaves'] | length
        fail_msg: >-
          Nothing was changed, because a restore needs all masters and readers:
          {{ 'run it without --limit.' if ansible_limit is defined else restore_absent ~ ' failed (see above). Fix that,
          and run the same command again: an interrupted restore continues. Until then, playbooks/start.yml starts the
          masters that have data; a quorum is enough to serve.' }}
        quiet: true
      run_once: true

    - name: Inspect the data of each host
      ansible.builtin.command: /usr/local/bin/sns restore look
      changed_when: false
      check_mode: false
      become: true
      register: restore_look

    - name: Parse the answers
      ansible.builtin.set_fact:
        restore_held: "{{ restore_look.stdout | from_json }}"

    - name: Verify the backup on this machine
      ansible.builtin.import_role:
        name: tinysns.cluster.master
        tasks_from: check_backup.yml
      vars:
        master_backup_file: "{{ restore_plain_path }}"
        master_backup_indexes: "{{ restore_all_held | map(attribute='applied_index') | list }}"
        master_backup_options: ["--restores={{ restore_record }}", "--inventory={{ restore_inventory }}"]

    - name: Require an intact backup
      ansible.builtin.assert:
        that: master_backup_checked.rc == 0
        fail_msg: >-
          Nothing was changed, because {{ master_backup_checked.stderr if not restore_is_decrypted else
          master_backup_checked.stderr | replace(restore_plain_path, 'decrypted.db') ~ restore_decrypt }}
        quiet: true
      run_once: true
      vars:
        restore_decrypt: >-
          . To get that file, run `ansible-vault decrypt --output decrypted.db {{ restore_path | quote }}`.

    - name: Compare the backup with the data that it replaces
      ansible.builtin.debug:
        msg: "{{ restore_found | tinysns.cluster.restore_summary(dict(ansible_play_hosts | zip(restore_all_held))) }}"
      run_once: true

    - name: Require a confirmation before replacing users
      ansible.builtin.assert:
        that: restore_unnamed | length == 0
        fail_msg: >-
          These hosts hold a cluster that has users, and nothing was changed:
          {{ restore_unnamed | join(', ') }}. To replace that cluster with the
          backup, add -e restore_replaces={{ restore_names | unique | join(' or ') }}
          (the old data stays on each host, in another folder).
          {{ restore_done if restore_left.clusters | intersect(restore_names) else '' }}
        quiet: true
      run_once: true
      vars:
        restore_expected: "{{ restore_left.plans | map(attribute='cluster_id') + [restore_replaces | default('')] }}"
        restore_unnamed: >-
          {{ ansible_play_hosts | map('extract', hostvars) | rejectattr('restore_held.users', 'eq', 0)
             | rejectattr('restore_held.cluster_id', 'in', restore_expected) | map(attribute='inventory_hostname') }}
        restore_names: "{{ restore_unnamed | map('extract', hostvars, ['restore_held', 'cluster_id']) }}"
        restore_done: >-
          A restore created that cluster and was interrupted at its end. To keep the cluster, run playbooks/start.yml.

    - name: Require a confirmation before the retention limit deletes posts of the backup
      ansible.builtin.import_role:
        name: tinysns.cluster.members
        tasks_from: guard.yml
      vars:
        members_intention:
          playbook: restore
          hosts: "{{ ansible_play_hosts_all }}"
          backup: "{{ restore_found }}"
          retention_confirm: "{{ retention_confirm | default('') }}"

    - name: Choose the id and the first log index of the new cluster
      ansible.builtin.set_fact:
        restore_plan: "{{ restore_left.plans | first | default(restore_new, true) }}"
      run_once: true
      vars:
        restore_new:
          cluster_id: "{{ lookup('ansible.builtin.password', '/dev/null') | to_uuid }}"
          applied_index: "{{ restore_found.first_index }}"

    - name: Upload and prepare the backup
      ansible.builtin.import_role:
        name: tinysns.cluster.master
        tasks_from: upload.yml
      when: not restore_planned
      vars:
        master_copy_src: "{{ restore_plain_path }}"
        master_copy_name: "{{ restore_path }}"
        master_upload_mb: "{{ restore_file.stat.size // 1048576 + 1 }}"
        master_copy_dest: "{{ restore_held.data }}/.tinysns-upload"
        master_copy_command: >-
          /usr/local/bin/sns restore prepare --cluster {{ restore_plan.cluster_id }}
          --begin {{ restore_plan.applied_index }}

    - name: Count the names that change their tokens
      ansible.builtin.set_fact:
        restore_tokens: "{{ restore_prepared | tinysns.cluster.restored_tokens }}"
      run_once: true
      vars:
        restore_prepared: >-
          {{ ansible_play_hosts | map('extract', hostvars, 'master_prepared') | selectattr('stdout', 'defined')
             | map(attribute='stdout') | select | map('from_json') | list
             + restore_all_held | selectattr('plan') | selectattr('plan.cluster_id', 'eq', restore_plan.cluster_id)
             | list }}

    - name: Record the first log index, so that a later restore begins beyond it
      ansible.builtin.shell:
        cmd: >-
          mkdir -p {{ restore_record | dirname | quote }} &&
          printf '%s %s %s\n' {{ restore_plan.applied_index }}
          {{ restore_found.cluster_id | default('-', true) | quote }} {{ restore_inventory | quote }}
          >> {{ restore_record | quote }}
      delegate_to: localhost
      vars:
        ansible_become: false
        ansible_connection: local
      run_once: true
      register: restore_recorded
      changed_when: false
      failed_when: false  # a read-only folder must not block a recovery; the result says so

    - name: Remove the decrypted copy  # after a failure, the lookup's watcher removes it
      ansible.builtin.file:
        path: "{{ restore_plain_path }}"
        state: absent
      delegate_to: localhost
      vars:
        ansible_become: false
        ansible_connection: local
      when: restore_is_decrypted
      run_once: true
      changed_when: false
      check_mode: false

- name: Stop the service
  ansible.builtin.import_playbook: stop.yml

- name: Move the old data aside, and create the new cluster
  hosts: slaves
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Require that all masters have stopped
      ansible.builtin.assert:
        that: restore_absent == ''
        fail_msg: >-
          No data was moved, because {{ restore_absent }} failed (see above). Fix that, and run the same command again.
          Until then, playbooks/start.yml starts the masters.
        quiet: true
      run_once: true
      vars:
        restore_absent: "{{ groups['slaves'] | difference(ansible_play_hosts) | join(', ') }}"

    - name: Give up the rollback of an upgrade  # the new cluster has the newest level, which earlier releases refuse
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        tasks_from: forget.yml

    - name: Invite the host to the new cluster
      ansible.builtin.command: /usr/local/bin/sns restore replace --cluster "{{ restore_replaces | default('') }}"
      changed_when: true

    - name: Start the log after the backup
      ansible.builtin.command: /usr/local/bin/sns restore confirm
      changed_when: true

- name: Start the service
  ansible.builtin.import_playbook: start.yml

- name: Finish the restore
  hosts: slaves
  gather_facts: false
  become: true
  tasks:
    - name: Remove the prepared copy
      ansible.builtin.command: /usr/local/bin/sns restore end
      register: restore_end
      changed_when: true

    - name: Show the result
      ansible.builtin.debug:
        msg:
          - "cluster   {{ restore_plan.cluster_id }}, {{ (restore_end.stdout | from_json).users }} users"
          - "old data  on each host: {{ restore_held.data }}/replaced-*"
          - "tokens    {{ restore_tokens }}"
          - "next      {{ restore_again if restore_lost | length > 0 else restore_check }}"
          - "positions {{ restore_unrecorded if restore_recorded.rc | default(1) else restore_positions }}"
      run_once: true
      when: not ansible_check_mode
      vars:
        restore_lost: "{{ groups['slaves'] | difference(ansible_play_hosts) }}"
        restore_again: "run this again when {{ restore_lost | join(', ') }} can be reached; the others serve"
        restore_positions: recorded in {{ cluster_home }}/pki/restores.log; keep that file for the next restore
        restore_unrecorded: >-
          WARNING: not recorded ({{ restore_recorded.stderr | default('') }}), so run playbooks/backup.yml at once:
          restoring an earlier backup could reuse positions
        restore_check: >-
          check the restored data, then remove the old data to free disk space
