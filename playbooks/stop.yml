# Stops all processes. Data and settings stay. The masters and slaves stop first, and then the router.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml

- name: Lock the service
  ansible.builtin.import_playbook: parts/take_lock.yml
  when: restore_from is not defined  # restore.yml has the lock already

- name: Check that the service is deployed
  ansible.builtin.import_playbook: parts/require_deployed.yml
  vars:
    deployed_may_be_old: true  # a stop is the first step of an upgrade from any release

- name: Stop the service
  hosts: tinysns_hosts
  gather_facts: false
  become: true
  tasks:
    - name: Stop the slave, which stops its master first
      ansible.builtin.systemd_service:
        name: tinysns-slave
        state: stopped
      when: "'slaves' in group_names"

    - name: End the master
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: end_master.yml
      when: "'slaves' in group_names"

    - name: Stop the router
      ansible.builtin.systemd_service:
        name: tinysns-router
        state: stopped
      when: "'router' in group_names"

    - name: Show the result
      ansible.builtin.debug:
        msg:
          - "stopped    all processes on {{ ansible_play_hosts | join(', ') }}; data and configuration stay"
          - "next       playbooks/start.yml starts them unchanged; deploy.yml also applies the inventory"
      run_once: true
      when: not ansible_check_mode and restore_from is not defined  # restore.yml continues
