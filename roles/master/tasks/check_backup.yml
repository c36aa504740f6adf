# Verifies the format and the checksum of `master_backup_file` on this machine, and registers `master_backup_checked`.
# Its stdout is the JSON of scripts/check_backup, for old hosts that have reached `master_backup_indexes`.
- name: Check the backup file
  ansible.builtin.command:
    argv: >-
      {{ [ansible_playbook_python, role_path ~ '/../../scripts/check_backup', '--json']
         + master_backup_options | default([]) + [master_backup_file]
         + master_backup_indexes | default([]) | map('string') | list }}
  delegate_to: localhost
  vars:
    ansible_become: false
    ansible_connection: local
  run_once: true
  register: master_backup_checked
  changed_when: false
  failed_when: false
  check_mode: false
