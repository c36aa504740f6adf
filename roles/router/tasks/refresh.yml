- name: Restart the router  # cuts off its course clients; returns when the router is ready
  ansible.builtin.systemd_service:
    name: tinysns-router
    state: restarted
    daemon_reload: true
  when: router_compared.stdout | default('') is search('outdated:')
