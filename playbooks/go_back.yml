# Restores the release and settings from before the last upgrade. A part of rollback.yml and upgrade.yml.
- name: What ran before is put back
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Its files are put back
      ansible.builtin.import_role:
        name: release
        tasks_from: put_back.yml

- name: Renew
  ansible.builtin.import_playbook: renew.yml

- name: The way back ends
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The next upgrade keeps what runs then
      ansible.builtin.import_role:
        name: release
        tasks_from: kept.yml
