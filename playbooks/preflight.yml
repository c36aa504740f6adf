# Checks the inventory, the settings and the hosts, and changes nothing.
- name: The inventory and the settings are ones that work
  # This matches a host with any inventory and --limit. The filter and the test make Ansible load these plugins once,
  # and not again in each process that it forks for a task.
  hosts: "{{ ['localhost', 'all'] | select('string') | join(':') }}"
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: The inventory is checked
      ansible.builtin.import_role:
        name: cluster
        tasks_from: inventory.yml

- name: Nobody else is at work
  ansible.builtin.import_playbook: lock.yml

- name: The hosts can be used  # adds reachable hosts to the group `taking_part`
  hosts: router:masters
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The hosts are checked
      ansible.builtin.import_role:
        name: cluster
        tasks_from: hosts.yml

    - name: The certificates are ones that running masters believe in
      ansible.builtin.import_role:
        name: pki
        tasks_from: preflight.yml
