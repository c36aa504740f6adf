# Finalizes the last upgrade, which enables all features of the release and rules out a rollback.
# If that raises the cluster's level, earlier releases cannot open the data. No process restarts, and all data stays.
- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: preflight.yml

- name: Check that the cluster is healthy
  ansible.builtin.import_playbook: parts/wait_until_healthy.yml

- name: Give up the rollback
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Require all hosts
      ansible.builtin.assert:
        that: (groups['router'] + groups['masters']) | difference(groups['taking_part']) == []
        fail_msg: "Nothing was changed: this needs all hosts, so leave out --limit and skip_unreachable."
        quiet: true
      run_once: true

    - name: Read the levels
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        tasks_from: level.yml

    - name: Require a complete upgrade
      ansible.builtin.assert:
        that: release_levels.possible > 0 and not cluster_seen.upgrading
        fail_msg: >-
          Nothing was changed: a master is down, or the upgrade is not complete. Run playbooks/status.yml, or
          playbooks/upgrade.yml.
        quiet: true

    - name: Delete the saved files
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        tasks_from: forget.yml

    - name: Raise the level
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        tasks_from: raise_level.yml

    - name: Wait for the page checksums
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        tasks_from: await_checksums.yml
      when: release_levels.possible >= 6 and not ansible_check_mode

    - name: Show the result
      ansible.builtin.debug:
        msg:
          - "level      {{ release_levels.possible }}, the newest of this release; the rollback is given up"
          - "next       playbooks/backup.yml"
      run_once: true
      when: not ansible_check_mode
