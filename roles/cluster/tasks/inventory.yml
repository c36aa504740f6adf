# Checks the inventory and the settings, without a connection to the hosts.
- name: The inventory and the settings are ones that work
  ansible.builtin.import_tasks: check.yml
