# Restarts processes that are older than their files, and installs nothing.
# A part of restart.yml, certify.yml and go_back.yml. preflight.yml must have run.
- name: What is older than its files is found on the slaves' hosts
  hosts: slaves:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The slave runs, and is compared with its files
      ansible.builtin.import_role:
        name: slave
        tasks_from: service.yml

- name: What is older than its files is found on the router's host
  hosts: router:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The router runs, and is compared with its files
      ansible.builtin.import_role:
        name: router
        tasks_from: service.yml

- name: Refresh
  ansible.builtin.import_playbook: refresh.yml

- name: Verify
  ansible.builtin.import_playbook: verify.yml
