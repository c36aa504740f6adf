# Runs after a failed step of an upgrade. playbooks/upgrade.yml then skips the other steps and rolls back.
- name: Record the reason
  ansible.builtin.set_fact:
    release_problem: >-
      {{ inventory_hostname }}: {{ ansible_failed_result.msg | default('it failed') }}

- name: Mark the upgrade as failed
  ansible.builtin.group_by:
    key: upgrade_failed
  changed_when: false
