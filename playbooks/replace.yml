# Replaces a host or its data disk while the other masters serve:
#   ansible-playbook playbooks/replace.yml -e replace_host=h3
# If it is interrupted, run it again. To delete unusable data, add -e replace_discard=yes.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml
  vars:
    invocation_uses: [replace_host]

- name: Check replace_host
  hosts: tinysns_hosts
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  tasks:
    - name: Require the name of a member
      ansible.builtin.assert:
        that: replace_host | default('', true) | length > 0
        fail_msg: >-
          Name the host to replace with -e replace_host=NAME, one of {{ groups['slaves'] | default([]) | join(', ') }}.
          Put commas between several names.
        quiet: true
      run_once: true

- name: Deploy with new members on these hosts
  ansible.builtin.import_playbook: deploy.yml
