# build.yml runs earlier, on the control machine. prune.yml runs at the end of a deploy.
- name: Install
  ansible.builtin.import_tasks: install.yml
