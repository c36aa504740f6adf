# Part of playbooks/destroy.yml. It checks the data of all hosts before it changes one.
- name: Inspect the hosts
  ansible.builtin.import_tasks: inspect.yml
  vars:
    cluster_purpose: destroy

- name: Check that the data belongs to this cluster
  ansible.builtin.import_tasks: check.yml
  vars:
    cluster_purpose: destroy

- name: Remove the service
  ansible.builtin.import_tasks: uninstall.yml
