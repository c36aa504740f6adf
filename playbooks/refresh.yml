# Restarts processes that are older than their files. Each master must serve before the next one restarts.
# A part of deploy.yml and replace.yml, after install.yml, and of renew.yml.
- name: The router is as its files say
  hosts: router:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The router is refreshed
      ansible.builtin.import_role:
        name: router
        tasks_from: refresh.yml

- name: Masters that do not serve are as their files say
  hosts: slaves:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The slave is revived
      ansible.builtin.import_role:
        name: slave
        tasks_from: revive.yml

- name: All masters are as their files say
  hosts: "{{ slave_turns }}"
  vars_files: roles/slave/vars/main.yml
  gather_facts: false
  any_errors_fatal: true
  become: true
  serial: 1
  tasks:
    - name: The slave is refreshed
      ansible.builtin.import_role:
        name: slave
        tasks_from: refresh.yml
