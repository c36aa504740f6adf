# Restarts a master that does not serve, if it is outdated. Clients lose nothing, and the other masters can
# restart one by one only after it serves again.
- name: Read the status of the masters
  tinysns.cluster.ask:
    command: /usr/local/bin/sns status --json
  register: slave_status
  failed_when: slave_answer is not match('{')
  when: slave_outdated and not ansible_check_mode

- name: Restart the master if it does not serve
  tinysns.cluster.run_units:
    units: [tinysns-slave]
    state: restarted
  when: slave_outdated and not slave_own.serving and not ansible_check_mode

- name: Compare the processes with their files
  ansible.builtin.import_tasks: compare.yml
  when: slave_outdated and not ansible_check_mode

- name: Record the leader
  ansible.builtin.group_by:
    key: leads
  changed_when: false
  when: slave_own.role | default('') == 'leader'
