# Adds replaced voters, and removes the service from former members. A part of deploy.yml, before the restarts.
- name: Add replaced voters to the cluster, if any
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Take the steps before the restarts
      ansible.builtin.import_role:
        name: tinysns.cluster.members
        tasks_from: steps.yml
      vars:
        members_steps: "{{ members_plan.between }}"
        members_host: "{{ item.host }}"  # if its address is new, only its own backup router knows it

- name: Uninstall the service from removed hosts, if any
  hosts: "{{ members_plan.leaving | default([]) | map(attribute='host') | list or '!all' }}"
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  vars:
    members_plan: "{{ hostvars[groups['taking_part'] | first].members_plan if 'taking_part' in groups else {} }}"
  tasks:
    - name: Clean the hosts
      ansible.builtin.import_role:
        name: tinysns.cluster.members
        tasks_from: leave.yml
