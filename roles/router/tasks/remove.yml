# Frees the ports for the backup router, which starts with the next restart of the slave.
- name: Stop and disable the router
  ansible.builtin.systemd_service:
    name: tinysns-router
    state: stopped
    enabled: false

- name: Remove router.toml and the unit
  ansible.builtin.file:
    path: "{{ item.dest }}"
    state: absent
  loop: "{{ router_files }}"
  loop_control:
    label: "{{ item.dest }}"
