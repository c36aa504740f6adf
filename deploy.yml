# Installs and starts the service, or applies changes. It uses a rolling restart, and waits until the service responds.
- name: Deploy
  ansible.builtin.import_playbook: playbooks/deploy.yml
