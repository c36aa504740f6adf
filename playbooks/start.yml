# Starts stopped processes with the installed settings, and waits until the service answers.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml

- name: Lock the service
  ansible.builtin.import_playbook: parts/take_lock.yml
  when: restore_from is not defined  # restore.yml has the lock already

- name: Check that the service is deployed
  ansible.builtin.import_playbook: parts/require_deployed.yml

- name: Start the service
  hosts: tinysns_hosts
  gather_facts: false
  become: true
  vars:
    start_units: {slaves: tinysns-slave, router: tinysns-router}
  tasks:
    - name: Start the slave, which starts its master, and the router
      ansible.builtin.systemd_service:
        name: "{{ item }}"
        state: started
        daemon_reload: true
      loop: "{{ start_units | select('in', group_names) | map('extract', start_units) }}"

- name: Verify
  ansible.builtin.import_playbook: verify.yml
