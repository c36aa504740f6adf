# Removes the service and its data from a host. It deletes no folder without a marker of the service.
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
  loop: "{{ cluster_system_files | select('in', cluster_seen.files) }}"

- name: Reload systemd
  ansible.builtin.systemd_service:
    daemon_reload: true
  when: cluster_seen.units | length > 0

- name: Remove the data, the settings and the releases
  ansible.builtin.shell:
    cmd: |
      {{ cluster_folder_functions }}
      set -e
      rm -f /run/tinysns-restart
      remove_folder runtime /run/{{ tinysns_runtime }}
      remove_folder data {{ tinysns_data }}
      remove_folder config {{ tinysns_config }}
      for release in {{ release_root }}/tinysns/*; do
        if is_marked release "$release"; then remove_folder release "$release"; fi
      done
      rm -rf --one-file-system {{ cluster_unpacking }}
      remove_folder empty {{ release_root }}/tinysns
  register: cluster_removed
  changed_when: cluster_removed.stdout != ''
