# Checks the inventory and the settings, without a connection to the hosts.
- name: Check the inventory and the settings
  ansible.builtin.import_tasks: check.yml
