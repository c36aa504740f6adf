# Performs a rolling restart of all processes: the router, the standbys, the leader, and then the read replicas.
# If it is interrupted, run it or deploy.yml again. Both restart the remaining processes.
- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: preflight.yml

- name: Check that the service is deployed
  ansible.builtin.import_playbook: parts/require_deployed.yml

- name: Mark all processes as outdated
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Mark the processes
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: mark_outdated.yml

- name: Restart outdated processes
  ansible.builtin.import_playbook: parts/start_and_verify.yml

- name: Finish the restart
  hosts: router:&taking_part
  gather_facts: false
  tasks:
    - name: Show the result
      ansible.builtin.debug:
        msg:
          - "restarted  all processes on {{ groups['taking_part'] | join(', ') }}"
          - "next       sns status"
      when: not ansible_check_mode
