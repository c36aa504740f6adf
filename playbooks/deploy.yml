# Installs and starts the service, or applies changes. Masters restart one at a time. It ends when the service answers.
- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: preflight.yml

- name: Build
  ansible.builtin.import_playbook: parts/build_releases.yml

- name: Install
  ansible.builtin.import_playbook: parts/install.yml

- name: Restart outdated processes
  ansible.builtin.import_playbook: parts/restart_outdated.yml

- name: Verify
  ansible.builtin.import_playbook: verify.yml

- name: Check what the processes run
  ansible.builtin.import_playbook: parts/check_processes.yml

- name: Clean up
  ansible.builtin.import_playbook: parts/clean_up.yml
