- name: Write master.toml and the command sns-sql
  tinysns.cluster.put_files:
    files:
      - path: "{{ tinysns_config }}/master.toml"
        content: "{{ lookup('ansible.builtin.template', 'master.toml.j2') }}"
        mode: "0644"
      - {path: /usr/local/bin/sns-sql, content: "{{ lookup('ansible.builtin.template', 'sns-sql.j2') }}", mode: "0755"}
