base_folders:
  - {dest: "{{ tinysns_config }}", mode: "0755"}
  - {dest: "{{ tinysns_data }}", mode: "0750", owner: "{{ tinysns_user }}"}
  - {dest: "{{ release_root }}/tinysns", mode: "0755"}
base_missing: "{{ (base_folders | map(attribute='dest') + cluster_system_folders) | reject('in', cluster_seen.files) }}"
# A user that exists can have any group, also one that it shares with others. So no folder gets that group.
base_data_options: --mode=00750 --owner={{ tinysns_user }} --group=root
