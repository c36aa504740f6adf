# Restarts outdated processes, and installs nothing.
# A part of restart.yml, rotation_step.yml and restore_previous_release.yml. preflight.yml must have run.
- name: Find outdated slaves and masters
  hosts: slaves:&taking_part
  gather_facts: false
  become: true
  tasks:
    - name: Start the slave and compare it with its files
      ansible.builtin.import_role:
        name: tinysns.cluster.slave
        tasks_from: service.yml

- name: Require the router and all voters
  ansible.builtin.import_playbook: require_voters.yml

- name: Check whether the router is outdated
  hosts: router:&taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Start the router and compare it with its files
      ansible.builtin.import_role:
        name: tinysns.cluster.router
        tasks_from: service.yml

- name: Restart outdated processes
  ansible.builtin.import_playbook: restart_outdated.yml

- name: Verify
  ansible.builtin.import_playbook: wait_until_healthy.yml

- name: Check what the processes run
  ansible.builtin.import_playbook: check_processes.yml
