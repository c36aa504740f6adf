# The path of release 0.2.0 for a part of other playbooks.
- name: Run the part
  ansible.builtin.import_playbook: parts/require_deployed.yml
