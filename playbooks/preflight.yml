# Checks the inventory, the settings and the hosts, and changes nothing.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml
  vars:
    invocation_is_preflight: true

- name: Check the inventory and the settings
  hosts: tinysns_hosts
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  tasks:
    - name: Check the inventory
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: check.yml

- name: Lock the service
  ansible.builtin.import_playbook: parts/take_lock.yml
  vars:
    lock_defers_problems: true  # the last play refuses them, together with all others

- name: Inspect the hosts to remove, if any
  hosts: "{{ groups['tinysns_removed'] | default(['!all']) }}"
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Find out whose data they have
      ansible.builtin.import_role:
        name: tinysns.cluster.members
        tasks_from: inspect.yml

- name: Check the hosts, and plan the members  # adds reachable hosts to the group `taking_part`
  hosts: tinysns_hosts
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Inspect and check the hosts
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: hosts.yml
