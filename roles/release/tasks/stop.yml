# The router stops first, so that the masters still store the posts that it holds.
- name: Stop all processes
  when: not ansible_check_mode
  block:
    - name: Stop the router
      ansible.builtin.systemd_service:
        name: tinysns-router
        state: stopped
      when: inventory_hostname in groups['router']

    - name: Stop the slave and its master
      ansible.builtin.systemd_service:
        name: tinysns-slave
        state: stopped
      when: inventory_hostname in groups['slaves']

    - name: End the master
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: end_master.yml
      when: inventory_hostname in groups['slaves']
