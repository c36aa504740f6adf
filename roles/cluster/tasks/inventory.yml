# Checks the inventory and the settings, without a connection to the hosts.
- name: Check the inventory and the settings
  ansible.builtin.import_tasks: check.yml

- name: Warn about obsolete settings
  ansible.builtin.debug:
    msg: "Warning: base_min_python and base_min_data_mb are ignored: remove them from your inventory."
  run_once: true
  when: groups['all'] | map('extract', hostvars) | map('list') | flatten | select('match', 'base_min_') | length > 0
