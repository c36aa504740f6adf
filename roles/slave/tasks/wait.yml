- name: Wait until the master serves and has caught up
  ansible.builtin.command: /usr/local/bin/sns status --json
  register: slave_status
  changed_when: false
  failed_when: >-
    inventory_hostname not in slave_health.serving or slave_health.lag[inventory_hostname] > slave_near_entries | int
  until: slave_status is not failed
  retries: "{{ slave_settle_seconds }}"
  delay: 1
  when: not ansible_check_mode
