- name: Compare the processes with their files
  ansible.builtin.import_tasks: compare.yml

- name: Enable and start the slave
  ansible.builtin.systemd_service:
    name: tinysns-slave
    enabled: true
    state: started
    daemon_reload: true
  when:
    - slave_compared is skipped or slave_compared.stdout is search('(?m)^(disabled|stopped)')
      or slave_written.changed | default(false)
    - not ansible_check_mode or 'tinysns-slave' in cluster_seen.units
