# Runs on outdated hosts, and restarts a voter that does not serve. Clients lose nothing, and the other voters can
# restart one by one only after it serves again.
- name: Read the status of the masters
  ansible.builtin.command: /usr/local/bin/sns status --json
  register: slave_status
  changed_when: false
  failed_when: not slave_health.answered
  when: slave_votes and not ansible_check_mode

- name: Restart the master if it does not serve
  ansible.builtin.systemd_service:
    name: tinysns-slave
    state: restarted
    daemon_reload: true
  register: slave_revived
  when: slave_health.answered and inventory_hostname not in slave_health.serving

- name: Compare the restarted processes with their files
  ansible.builtin.include_tasks: compare.yml
  when: slave_revived is not skipped

- name: Record the leader and the readers
  ansible.builtin.group_by:
    key: "{{ 'leads' if slave_votes else 'without_vote' }}"
  changed_when: false
  when: not slave_votes or slave_health.leader == inventory_hostname
