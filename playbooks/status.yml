# Shows the status of all processes, from the first host that answers.
- name: Show the status
  hosts: router:masters
  gather_facts: false
  vars:
    status_answers: "{{ ansible_play_hosts_all | map('extract', hostvars, 'status') | selectattr('rc', 'defined') }}"
    status_tables: "{{ status_answers | selectattr('stdout') }}"
    status_silent: >-
      No host lets us in over SSH; what each said is above. Those of the lab are booted by `lab/hosts up`.
    status_no_service: >-
      No host can say how the service is. If it was never deployed: ansible-playbook deploy.yml. If it was stopped:
      ansible-playbook playbooks/start.yml.
      {{ status_answers | map(attribute='stderr') | select | reject('search', 'sns: not found') | first | default('') }}
  tasks:
    - name: Run sns status
      ask:
        command: /usr/local/bin/sns status
      register: status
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
