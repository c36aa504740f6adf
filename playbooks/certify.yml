# Takes one step of replacing all certificates (see scripts/make_certificates), and restarts all processes.
# A part of rotate_certificates.yml.
- name: The hosts have the certificates of this step
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: They are made here, and installed
      ansible.builtin.import_role:
        name: pki
        rolespec_validate: false

- name: Renew
  ansible.builtin.import_playbook: renew.yml
