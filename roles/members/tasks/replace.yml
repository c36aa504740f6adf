# Removes the old data from a host that returns as a new member.
- name: Confirm the deletion
  ansible.builtin.import_tasks: confirm.yml

- name: Remove the slave and its data
  ansible.builtin.import_tasks: empty.yml
