# Run this after level.yml, and only when no saved release is older than the running one.
- name: Raise the level of the cluster
  ansible.builtin.command: /usr/local/bin/sns raise-level
  changed_when: true
  delegate_to: "{{ groups['masters'] | first }}"
  run_once: true
  when: release_levels.now < release_levels.possible
