# Shows the status of all processes, from the first host that responds.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml

- name: Show the status
  hosts: tinysns_hosts
  gather_facts: false
  vars:
    status_answers: >-
      {{ ansible_play_hosts_all | map('extract', hostvars, 'status') | selectattr('stdout', 'defined') }}
    status_tables: "{{ status_answers | selectattr('stdout') }}"
    status_silent: >-
      No host can be reached over SSH; the errors are above. In the lab, run `sudo lab/hosts up`.
    status_no_service: >-
      No host can report the status. If it was never deployed: ansible-playbook deploy.yml. If it was stopped:
      ansible-playbook playbooks/start.yml.
      {{ status_answers | map(attribute='stderr') | select | first | default('') }}
  tasks:
    - name: Run sns status
      ansible.builtin.command: /usr/local/bin/sns status
      register: status
      changed_when: false
      check_mode: false
      failed_when: false
      ignore_unreachable: true

    - name: Require an answer from one host
      ansible.builtin.assert:
        that: status_tables | length > 0
        fail_msg: >-
          {{ status_silent if status_answers | length == 0 else status_no_service }}
        quiet: true
      run_once: true

    - name: Show the table
      ansible.builtin.debug:
        msg: "{{ (status_tables | first).stdout_lines + (status_tables | first).stderr_lines }}"
      run_once: true
