# Stops all processes. Data and settings stay. The masters and slaves stop first, and then the router.
- name: Nobody else is at work
  ansible.builtin.import_playbook: lock.yml
  when: restore_from is not defined  # restore.yml has the lock already

- name: There is something to stop
  ansible.builtin.import_playbook: deployed.yml

- name: Slaves and masters are stopped
  hosts: slaves
  gather_facts: false
  become: true
  tasks:
    - name: The slave is stopped, which stops its master first
      run_units:
        units: [tinysns-slave]
        state: stopped

- name: The router is stopped
  hosts: router
  gather_facts: false
  become: true
  tasks:
    - name: The router is stopped
      run_units:
        units: [tinysns-router]
        state: stopped

- name: The end
  hosts: router:masters
  gather_facts: false
  tasks:
    - name: What was done, and what comes next
      ansible.builtin.debug:
        msg:
          - "stopped    all processes on {{ ansible_play_hosts | join(', ') }}; data and configuration stay"
          - "next       playbooks/start.yml starts them as they were, deploy.yml as the inventory says"
      run_once: true
      when: not ansible_check_mode and restore_from is not defined  # restore.yml continues
