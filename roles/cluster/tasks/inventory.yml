# Checks the inventory and the settings, without a connection to the hosts.
- name: Warn about ignored settings, and variables that look like settings
  ansible.builtin.debug:
    msg: "Warning: {{ item }}"
  loop: >-
    {{ query('tinysns.cluster.importers') | map(attribute='warnings') | flatten
       + hostvars | tinysns.cluster.warnings(groups) }}
  loop_control:
    label: "{{ item.split() | first }}"
  run_once: true

- name: Check the inventory and the settings
  ansible.builtin.import_tasks: check.yml
