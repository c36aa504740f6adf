# Checks that every process runs the installed release and files.
# A part of deploy.yml, upgrade.yml, replace.yml and start_and_verify.yml, once the service is healthy.
- name: Check that every process runs the installed files
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Compare the processes with the installed files
      ansible.builtin.include_role:
        name: tinysns.cluster.cluster
        tasks_from: current.yml
      when: not ansible_check_mode and not (check_router_was_current and check_slave_was_current)
      vars:  # then the playbook has not started or restarted the process
        check_router_was_current: "{{ router_compared is not defined or router_compared.stdout | default('?') == '' }}"
        check_slave_was_current: "{{ slave_compared is not defined or slave_compared.stdout | default('?') == '' }}"
