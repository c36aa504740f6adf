# Restarts outdated processes: those that run another release or other files than the installed ones.
# Each voter must serve before the next one restarts.
# A part of deploy.yml and replace.yml, after install.yml, and of start_and_verify.yml.
- name: Restart the router if it is outdated
  hosts: router:&taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Restart the router if it is outdated
      ansible.builtin.import_role:
        name: tinysns.cluster.router
        tasks_from: refresh.yml

- name: Restart outdated masters that do not serve
  ansible.builtin.import_playbook: revive_masters.yml

- name: Restart the next outdated voter, the leader last
  hosts: "{{ slave_outdated_turns }}"
  vars_files: ../../roles/slave/vars/main.yml
  gather_facts: false
  become: true
  serial: 1  # a failed batch ends the playbook; with any_errors_fatal, an unreachable host would not
  tasks:
    - name: Restart the slave if it is outdated
      ansible.builtin.import_role:
        name: tinysns.cluster.slave
        tasks_from: refresh.yml

- name: Restart outdated readers
  ansible.builtin.import_playbook: restart_readers.yml

- name: Start the router on its new host, if it has moved
  hosts: router:&taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Take the ports that the backup router has freed
      ansible.builtin.import_role:
        name: tinysns.cluster.router
        tasks_from: start.yml
      when: cluster_seen.has_backup_router
