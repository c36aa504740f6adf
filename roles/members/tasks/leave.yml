# Removes the service and its data from a former member.
- name: Confirm the deletion
  ansible.builtin.import_tasks: confirm.yml

- name: Remove the service and its data
  ansible.builtin.include_role:
    name: "tinysns.cluster.{{ 'members' if inventory_hostname in groups['router'] else 'cluster' }}"
    tasks_from: "{{ 'empty.yml' if inventory_hostname in groups['router'] else 'uninstall.yml' }}"
