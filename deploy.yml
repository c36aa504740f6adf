# Installs and starts the service, or applies changes. Masters restart one at a time. It ends when the service answers.
- name: Deploy
  ansible.builtin.import_playbook: playbooks/deploy.yml
