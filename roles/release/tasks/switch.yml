# Starts the installed release after the running one has stopped on all hosts. Run it in a play without `serial`.
- name: Stop the running release
  ansible.builtin.import_tasks: stop.yml

- name: Start the slave
  ansible.builtin.import_role:
    name: tinysns.cluster.slave
    tasks_from: service.yml
  when: inventory_hostname in groups['slaves']

- name: Start the router
  ansible.builtin.import_role:
    name: tinysns.cluster.router
    tasks_from: service.yml
  when: inventory_hostname in groups['router']
