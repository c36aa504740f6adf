# Starts stopped processes with the installed settings, and waits until the service responds.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml
  vars:
    invocation_uses: [verify_seconds]

- name: Lock the service
  ansible.builtin.import_playbook: parts/take_lock.yml
  when: restore_from is not defined  # restore.yml has the lock already

- name: Check that the service is deployed
  ansible.builtin.import_playbook: parts/require_deployed.yml

- name: Start the service
  hosts: tinysns_hosts
  gather_facts: false
  become: true
  tasks:
    - name: Start the slave, which starts its master
      ansible.builtin.systemd_service:
        name: tinysns-slave
        state: started
        daemon_reload: true
      when: "'slaves' in group_names"

    - name: Start the router
      ansible.builtin.systemd_service:
        name: tinysns-router
        state: started
        daemon_reload: true
      when: "'router' in group_names"

- name: Verify
  ansible.builtin.import_playbook: parts/wait_until_healthy.yml
