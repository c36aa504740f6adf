# Removes the slave and the data of a former member from its host. A router there keeps running.
- name: Stop and disable the slave
  ansible.builtin.systemd_service:
    name: tinysns-slave
    state: stopped
    enabled: false
  when: "'tinysns-slave' in cluster_seen.units"

- name: End the master
  ansible.builtin.import_role:
    name: tinysns.cluster.cluster
    tasks_from: end_master.yml
  when: "'tinysns-slave' in cluster_seen.units"

- name: Remove its unit  # before the data: to preflight, a unit without data means a disk that is not mounted
  ansible.builtin.file:
    path: /etc/systemd/system/tinysns-slave.service
    state: absent

- name: Delete the data
  ansible.builtin.import_role:
    name: tinysns.cluster.cluster
    tasks_from: delete.yml
  vars:
    cluster_deleted_folders: data {{ tinysns_data }}

- name: Inspect the host again
  ansible.builtin.import_role:
    name: tinysns.cluster.cluster
    tasks_from: inspect.yml
