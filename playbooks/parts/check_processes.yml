# Checks that every process runs the installed release and files.
# A part of deploy.yml, upgrade.yml, replace.yml and start_and_verify.yml, after their restarts and verify.yml.
- name: Check what the processes run
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Compare the processes with the installed files
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: current.yml
      when: not ansible_check_mode
