# Starts stopped processes with the installed settings, and waits until the service answers.
- name: Nobody else is at work
  ansible.builtin.import_playbook: lock.yml
  when: restore_from is not defined  # restore.yml has the lock already

- name: There is something to start
  ansible.builtin.import_playbook: deployed.yml

- name: Slaves and masters are started
  hosts: slaves
  gather_facts: false
  become: true
  tasks:
    - name: The slave is started, which starts its master
      run_units:
        units: [tinysns-slave]
        state: started

- name: The router is started
  hosts: router
  gather_facts: false
  become: true
  tasks:
    - name: The router is started
      run_units:
        units: [tinysns-router]
        state: started

- name: Verify
  ansible.builtin.import_playbook: verify.yml
