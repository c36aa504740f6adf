# Restores a backup into a new cluster: ansible-playbook playbooks/restore.yml -e restore_from=FILE
# Run deploy.yml on the hosts first. If they hold a cluster with users, confirm with -e restore_replaces=CLUSTER_ID. The
# old data stays on each host, in another folder. If the playbook is interrupted, run the same command again.
- name: Nobody else is at work
  ansible.builtin.import_playbook: lock.yml

- name: There is something to restore it to
  ansible.builtin.import_playbook: deployed.yml

- name: Everything is looked at before anything is changed
  hosts: masters
  gather_facts: false
  any_errors_fatal: true
  vars:
    restore_path: "{{ restore_from | default('') | realpath }}"
    restore_planned: "{{ restore_held.plan.cluster_id | default('') == restore_plan.cluster_id }}"
    restore_hosts: "{{ ansible_play_hosts | map('extract', hostvars) }}"
    restore_left: >-  # the plans of interrupted runs
      {{ restore_hosts | map(attribute='restore_held.plan') | select
         | selectattr('backup', 'eq', restore_file.stat.checksum) }}
    # Continue an interrupted run only if it has replaced the data of a host. Otherwise, make a new plan, because the
    # log may have passed the old one. If all hosts are in the new cluster and its log has grown, that run is complete.
    restore_plans: >-
      {{ restore_left | selectattr('cluster_id', 'in', restore_hosts | map(attribute='restore_held.cluster_id'))
         | selectattr('applied_index', 'ge', restore_reached | int) }}
    restore_reached: >-
      {{ (restore_hosts if restore_founded else restore_hosts
          | rejectattr('restore_held.cluster_id', 'in', restore_left | map(attribute='cluster_id')))
         | map(attribute='restore_held.applied_index') | max | default(0, true) }}
    restore_founded: >-
      {{ restore_hosts | map(attribute='restore_held.state') | unique == ['founded']
         and restore_hosts | map(attribute='restore_held.cluster_id') | unique | length == 1 }}
    restore_absent: "{{ groups['masters'] | difference(ansible_play_hosts) | join(', ') }}"
  tasks:
    - name: The backup is looked for
      ansible.builtin.stat:
        path: "{{ restore_path }}"
        checksum_algorithm: sha256
      delegate_to: localhost
      become: false
      vars: &here
        ansible_become: false
        ansible_connection: local
      run_once: true
      register: restore_file

    - name: There is one
      ansible.builtin.assert:
        that: restore_file.stat.isreg | default(false)
        fail_msg: >-
          Say which backup to restore: -e restore_from=FILE; playbooks/backup.yml keeps them in backups/.
          {{ restore_path ~ ' is no file.' if restore_from is defined else '' }}
        quiet: true
      run_once: true

    - name: All hosts answer
      ansible.builtin.assert:
        that: ansible_play_hosts | length == groups['masters'] | length
        fail_msg: >-
          A cluster is founded on all of its hosts together, and nothing was changed now:
          {{ 'run it without --limit.' if ansible_limit is defined else restore_absent ~ ' cannot be reached, or has no
          service (see above). Once that is mended, run the same again: an interrupted restore goes on where it was.
          Meanwhile playbooks/start.yml starts the masters that are founded; more than half are enough to serve.' }}
        quiet: true
      run_once: true

    - name: Each host says what it holds
      ask:
        command: /usr/local/bin/sns restore look
      become: true
      register: restore_look

    - name: What they said has names
      ansible.builtin.set_fact:
        restore_held: "{{ restore_look.stdout | from_json }}"

    - name: Nothing is replaced that was not named
      ansible.builtin.assert:
        that: restore_unnamed | length == 0
        fail_msg: >-
          These hosts hold a cluster that has users, and nothing was changed:
          {{ restore_unnamed | map(attribute='inventory_hostname') | join(', ') }}. If the backup is to take its place,
          name it: -e restore_replaces={{ restore_names | unique | join(' or ') }}
          (what is there now is put aside on each host; playbooks/backup.yml can keep it here first).
          {{ restore_done if restore_left | selectattr('cluster_id', 'in', restore_names) | length > 0 else '' }}
        quiet: true
      run_once: true
      vars:
        restore_expected: "{{ restore_plans | map(attribute='cluster_id') | union([restore_replaces | default('')]) }}"
        restore_unnamed: >-
          {{ restore_hosts | rejectattr('restore_held.users', 'eq', 0)
             | rejectattr('restore_held.cluster_id', 'in', restore_expected) }}
        restore_names: "{{ restore_unnamed | map(attribute='restore_held.cluster_id') }}"
        restore_done: >-
          That cluster was founded by a restore that was interrupted at its end: if it is what you wanted,
          playbooks/start.yml is all that is left to do.

    # The new log starts after every index that these hosts can reach before they stop, so that clients never see an
    # index twice.
    - name: The new cluster has an id and a beginning
      ansible.builtin.set_fact:
        restore_plan: "{{ restore_plans | first | default(restore_new, true) }}"
      run_once: true
      vars:
        restore_new:
          cluster_id: "{{ lookup('ansible.builtin.password', '/dev/null') | to_uuid }}"
          applied_index: "{{ restore_hosts | map(attribute='restore_held.applied_index') | max + 100000 }}"

    - name: The backup comes to every host
      ansible.builtin.copy:
        src: "{{ restore_path }}"
        dest: "{{ restore_held.data }}/backup.db"
        mode: "0600"
      become: true
      when: not restore_planned

    - name: It is read there from end to end, and given to the new cluster
      ansible.builtin.command: >-
        /usr/local/bin/sns restore prepare --cluster {{ restore_plan.cluster_id }}
        --begin {{ restore_plan.applied_index }} {{ restore_held.data }}/backup.db
      become: true
      changed_when: true
      when: not restore_planned

- name: All processes stop
  ansible.builtin.import_playbook: stop.yml

- name: What is there is put aside
  hosts: masters
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The host is invited into the new cluster
      ansible.builtin.command: /usr/local/bin/sns restore replace --cluster "{{ restore_replaces | default('') }}"
      changed_when: true

- name: The new cluster is founded
  hosts: masters
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The log begins behind the backup
      ansible.builtin.command: /usr/local/bin/sns restore confirm
      changed_when: true

- name: It starts, and answers
  ansible.builtin.import_playbook: start.yml

- name: The restore ends
  hosts: masters
  gather_facts: false
  become: true
  tasks:
    - name: The prepared copy is removed
      ansible.builtin.command: /usr/local/bin/sns restore end
      register: restore_end
      changed_when: true

    - name: What was done, and what comes next
      ansible.builtin.debug:
        msg:
          - "cluster   {{ restore_plan.cluster_id }}, {{ (restore_end.stdout | from_json).users }} users"
          - "before    put aside on each host: {{ restore_held.data }}/replaced-*"
          - "next      {{ restore_again if restore_lost | length > 0 else restore_look_at_it }}"
      run_once: true
      when: not ansible_check_mode
      vars:
        restore_lost: "{{ groups['masters'] | difference(ansible_play_hosts) }}"
        restore_again: "the same again, once {{ restore_lost | join(', ') }} can be reached: the others serve without"
        restore_look_at_it: >-
          look whether it is what you wanted, and then remove that folder: it takes room on the data disk
