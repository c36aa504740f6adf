# A later play runs refresh.yml on one host at a time, after all hosts are installed.
- name: Configure
  ansible.builtin.import_tasks: configure.yml

- name: Start
  ansible.builtin.import_tasks: service.yml
