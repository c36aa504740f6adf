# Restores the release and settings from before the last upgrade. A part of rollback.yml and upgrade.yml.
- name: Return to the previous release
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Restore the saved files
      ansible.builtin.import_role:
        name: release
        tasks_from: put_back.yml

- name: Restart outdated processes
  ansible.builtin.import_playbook: renew.yml

- name: Finish the rollback
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Mark the upgrade as finished
      ansible.builtin.import_role:
        name: release
        tasks_from: kept.yml
