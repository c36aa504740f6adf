# A later play runs refresh.yml after all hosts are installed.
- name: Configure
  ansible.builtin.import_tasks: configure.yml

- name: Start
  ansible.builtin.import_tasks: service.yml
