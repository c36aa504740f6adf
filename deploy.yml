# Installs and starts the service, or applies changes. Masters restart one at a time. It ends when the service answers.
- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: playbooks/preflight.yml

- name: Build
  ansible.builtin.import_playbook: playbooks/build.yml

- name: Install
  ansible.builtin.import_playbook: playbooks/install.yml

- name: Restart outdated processes
  ansible.builtin.import_playbook: playbooks/refresh.yml

- name: Verify
  ansible.builtin.import_playbook: playbooks/verify.yml

- name: Check what the processes run
  ansible.builtin.import_playbook: playbooks/current.yml

- name: Clean up
  ansible.builtin.import_playbook: playbooks/tidy.yml
