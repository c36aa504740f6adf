# Removes the service and its data from a host.
- name: Stop and disable the units
  ansible.builtin.systemd_service:
    name: "{{ item }}"
    state: stopped
    enabled: false
  loop: "{{ cluster_seen.units }}"

- name: End the master
  ansible.builtin.import_tasks: end_master.yml

# Before the data: to preflight, a unit without data means a disk that is not mounted.
- name: Remove the units and the commands
  ansible.builtin.file:
    path: "{{ item }}"
    state: absent
  loop: "{{ cluster_system_files | select('in', cluster_seen.files) + ['/run/tinysns-restart'] }}"

- name: Reload systemd
  ansible.builtin.systemd_service:
    daemon_reload: true
  when: cluster_seen.units | length > 0

- name: Remove the data, the settings and the releases
  ansible.builtin.import_tasks: delete.yml
  vars:
    cluster_deleted_folders: >-
      runtime /run/{{ tinysns_runtime }} data {{ tinysns_data }} config {{ tinysns_config }}
      releases {{ release_root }}/tinysns
