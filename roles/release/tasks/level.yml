# Sets release_levels: the level of the cluster, and the highest one that all its masters can apply.
# Each host answers, because one that cannot read the status must keep the level from rising.
- name: Read the status
  ansible.builtin.command: /usr/local/bin/sns status --json
  register: release_status
  changed_when: false
  failed_when: false  # a reader may be down
  check_mode: false

- name: Find the levels
  ansible.builtin.set_fact:
    release_levels: >-  # one template, because Ansible before 2.19 turns a single number into text
      {{ {'now': release_reports | map(attribute='level') | max,
          'possible': release_reports | map(attribute='release_level') | min} }}
  run_once: true
  vars:
    release_reports: >-
      {{ ansible_play_hosts | map('extract', hostvars, 'release_status') | map('tinysns.cluster.health', []) }}
