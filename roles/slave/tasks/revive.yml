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

- name: Group the outdated hosts by role  # later plays restart these groups
  ansible.builtin.group_by:
    key: >-
      {{ 'without_vote' if not slave_votes
         else 'leads' if slave_health.leader == inventory_hostname else 'outdated_standbys' }}
  changed_when: false
