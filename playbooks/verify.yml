# Checks that one master leads, all masters serve, and slaves and routers respond. If not, it shows the journals.
# A read replica that is down or lagging causes only a warning.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml
  vars:
    invocation_uses: [verify_seconds]

- name: Verify, and give up after verify_seconds
  ansible.builtin.import_playbook: parts/wait_until_healthy.yml
