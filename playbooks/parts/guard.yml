# Refuses a change that costs the quorum, the right data or unconfirmed posts. `guard_playbook` says which change.
# A part of deploy.yml, upgrade.yml and rollback.yml, after preflight.yml.
- name: Guard the data
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Check what the change leaves
      ansible.builtin.import_role:
        name: tinysns.cluster.members
        tasks_from: guard.yml
      vars:
        members_intention:
          playbook: "{{ guard_playbook | default('deploy') }}"
          hosts: "{{ ansible_play_hosts_all }}"
          plan: "{{ members_plan }}"
          retention_confirm: "{{ retention_confirm | default('') }}"
