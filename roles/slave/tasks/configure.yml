- name: Write slave.toml and the unit
  tinysns.cluster.put_files:
    files:
      - path: "{{ tinysns_config }}/slave.toml"
        content: "{{ lookup('ansible.builtin.template', 'slave.toml.j2') }}"
        mode: "0644"
      - path: /etc/systemd/system/tinysns-slave.service
        content: "{{ lookup('ansible.builtin.template', 'tinysns-slave.service.j2') }}"
        mode: "0644"
  register: slave_files
