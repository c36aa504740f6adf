# The path of release 0.2.0 for a part of other playbooks.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml

- name: Run the part
  ansible.builtin.import_playbook: parts/require_deployed.yml
