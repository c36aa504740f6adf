# Part of playbooks/destroy.yml. It checks the folders of all hosts before it changes one.
- name: Inspect the hosts
  ansible.builtin.import_tasks: inspect.yml

- name: Check that the folders belong to the service
  ansible.builtin.import_tasks: check.yml
  vars:
    cluster_purpose: destroy

- name: Remove the service
  ansible.builtin.import_tasks: uninstall.yml
