- name: Restart the slave and its master  # a leader hands over leadership first
  ansible.builtin.systemd_service:
    name: tinysns-slave
    state: restarted
    daemon_reload: true

- name: Wait for the master
  ansible.builtin.import_tasks: wait.yml
