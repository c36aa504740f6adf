# Runs after a failed step of an upgrade. playbooks/upgrade.yml then skips the other steps and rolls back.
- name: It is kept why
  ansible.builtin.set_fact:
    release_problem: "{{ inventory_hostname }}: {{ ansible_failed_result.msg | default('it failed') }}"

- name: All hosts learn that the upgrade has failed
  ansible.builtin.group_by:
    key: upgrade_failed
  changed_when: false
