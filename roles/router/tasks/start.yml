- name: Enable and start the router
  ansible.builtin.systemd_service:
    name: tinysns-router
    enabled: true
    state: started
    daemon_reload: true
  when: not ansible_check_mode or 'tinysns-router' in cluster_seen.units
