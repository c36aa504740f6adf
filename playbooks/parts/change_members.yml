# Promotes, demotes and removes members, while the settings of all hosts still list them. A part of deploy.yml.
- name: Remove members, change votes and empty replaced hosts, if any
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Take the steps before the installation
      ansible.builtin.import_role:
        name: tinysns.cluster.members
        tasks_from: steps.yml
      vars:
        members_steps: "{{ members_plan.before }}"
        members_host: "{{ members_plan.steps_host }}"

    - name: Empty the replaced hosts
      ansible.builtin.include_role:
        name: tinysns.cluster.members
        tasks_from: replace.yml
      when: inventory_hostname in members_plan.emptied | map(attribute='host')
