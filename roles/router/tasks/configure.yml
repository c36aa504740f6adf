- name: Write the settings and the unit of the router
  tinysns.cluster.put_files:
    files:
      - path: "{{ tinysns_config }}/router.toml"
        content: "{{ lookup('ansible.builtin.template', 'router.toml.j2') }}"
        mode: "0644"
      - path: /etc/systemd/system/tinysns-router.service
        content: "{{ lookup('ansible.builtin.template', 'tinysns-router.service.j2') }}"
        mode: "0644"
  register: router_files
