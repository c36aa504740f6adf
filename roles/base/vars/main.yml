base_folders:
  - {dest: "{{ tinysns_config }}", mode: "0755"}
  - {dest: "{{ tinysns_data }}", mode: "0750", owner: "{{ tinysns_user }}"}
  - {dest: "{{ release_root }}/tinysns", mode: "0755"}
base_missing: >-
  {{ ([tinysns_config, release_root ~ '/tinysns'] + cluster_system_folders) | reject('in', cluster_seen.files) }}
base_files:
  - {src: client.toml.j2, dest: "{{ tinysns_config }}/client.toml", mode: "0644"}
  - {src: motd.j2, dest: /etc/update-motd.d/50-tinysns, mode: "0755"}
  - {src: "{{ role_path }}/../cluster/templates/tinysns.fact.j2", dest: /etc/ansible/facts.d/tinysns.fact, mode: "0755"}
