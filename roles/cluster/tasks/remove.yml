# Part of playbooks/destroy.yml. It checks the data of all hosts before it changes one.
- name: Inspect the hosts
  ansible.builtin.import_tasks: inspect.yml
  vars:
    cluster_purpose: destroy

- name: Check that the data belongs to this cluster
  ansible.builtin.import_tasks: check.yml
  vars:
    cluster_purpose: destroy

- name: Require a confirmation, and a quorum of any members that stay
  ansible.builtin.import_role:
    name: tinysns.cluster.members
    tasks_from: guard.yml
  vars:
    members_intention:
      playbook: destroy
      hosts: "{{ ansible_play_hosts_all }}"
      destroy_confirm: "{{ destroy_confirm | default('') }}"

- name: Remove the service
  ansible.builtin.import_tasks: uninstall.yml
