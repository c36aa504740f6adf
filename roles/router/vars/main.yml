router_files:
  - {src: router.toml.j2, dest: "{{ tinysns_config }}/router.toml", mode: "0644"}
  - {src: tinysns-router.service.j2, dest: /etc/systemd/system/tinysns-router.service, mode: "0644"}
