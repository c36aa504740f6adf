# Computed from the settings and the inventory. Do not set these.
release_path: "{{ release_root }}/tinysns/{{ release_built.id }}"  # the role `release` sets release_built
cluster_unpacking: "{{ release_root }}/tinysns/.unpacking"  # holds a release until it is complete and on the disk

# The Python that runs the service. tinysns_python runs the programs of tasks, and can be as old as 3.9.
cluster_python: "{{ cluster_seen.service_python.path or release_path ~ '/python/bin/python3' }}"

# Programs that tasks run on the hosts.
cluster_own_names: >-
  {{ tinysns_python | quote }} -I -X utf8 -c
  {{ lookup('ansible.builtin.file', role_path ~ '/../../plugins/plugin_utils/own_names.py') | quote }}
cluster_room_functions: "{{ lookup('ansible.builtin.file', role_path ~ '/../cluster/files/room.sh') }}"
cluster_outdated_program: "{{ lookup('ansible.builtin.file', role_path ~ '/../cluster/files/outdated.py') }}"

# The entries that delete.yml has left.
cluster_kept: "{{ cluster_deleted.stdout_lines | default([]) | select('match', 'kept ') | list }}"

# The files of the service outside its own folders, and the folders of those that a host may lack.
cluster_system_files:
  - /etc/systemd/system/tinysns-slave.service
  - /etc/systemd/system/tinysns-router.service
  - /etc/ansible/facts.d/tinysns.fact
  - /etc/update-motd.d/50-tinysns
  - /usr/local/bin/sns
  - /usr/local/bin/sns-sql
  - /usr/local/share/bash-completion/completions/sns
cluster_system_folders: [/etc/ansible/facts.d, /etc/update-motd.d, /usr/local/share/bash-completion/completions]

# The scripts, and the settings of the command sns.
cluster_scripts: >-
  {{ cluster_scripts_of_all + (cluster_scripts_of_masters if inventory_hostname in groups['slaves'] else []) }}
cluster_scripts_of_all:
  # It comes first, because it marks its folder as ours. master.toml and router.toml have the same addresses.
  - {src: "{{ role_path }}/../base/templates/client.toml.j2", dest: "{{ tinysns_config }}/client.toml", mode: "0644"}
  - {src: sns.j2, dest: /usr/local/bin/sns, mode: "0755"}
  - {src: completion.j2, dest: /usr/local/share/bash-completion/completions/sns, mode: "0644"}
  - {src: motd.j2, dest: /etc/update-motd.d/50-tinysns, mode: "0755"}
  - {src: tinysns.fact.j2, dest: /etc/ansible/facts.d/tinysns.fact, mode: "0755"}
cluster_scripts_of_masters:
  - {src: sns-sql.j2, dest: /usr/local/bin/sns-sql, mode: "0755"}

# The SHA-256 of each file that the roles have written. With --check, tasks compare the processes with these.
cluster_written: >-
  {{ ([master_written, slave_written, router_written] | select('defined')
      | map(attribute='results', default=[]) | flatten | map(attribute='item') + cluster_unpacked | default([]))
     | items2dict('dest', 'sha256') }}
cluster_planned: >-
  {{ cluster_written | combine({'release': release_path ~ '/site'})
     if ansible_check_mode and cluster_unpacked is defined else {} }}

cluster_units: >-
  {{ (['tinysns-router'] if inventory_hostname in groups['router'] else [])
     + (['tinysns-slave'] if inventory_hostname in groups['slaves'] else []) }}

# The open ports.
cluster_router_ports: >-
  {{ ([router_port] if tinysns_plaintext | bool else [])
     + ([router_inner_port, router_tls_port] if tinysns_mutual_tls | bool else []) }}
cluster_master_ports: >-
  {{ [slave_port, master_peer_port] + ([master_port] if tinysns_plaintext | bool else [])
     + ([master_inner_port, master_tls_port] if tinysns_mutual_tls | bool else []) }}
cluster_ports: "{{ cluster_router_ports + cluster_master_ports }}"

# The addresses and ports that this host must reach on the other hosts.
cluster_endpoints: |
  {% for host in groups['tinysns_hosts'] if host != inventory_hostname %}
  {% set ports = (cluster_router_ports if host in groups['router'] + groups['masters'] else [])
                 + (cluster_master_ports if host in groups['slaves'] else []) %}
  {{ [hostvars[host].service_ip] | product(ports) | map('join', ':') | join(' ') }}
  {% endfor %}

cluster_member_ports: >-
  {{ dict(address=master_port, slave=slave_port, peers=master_peer_port)
     | combine(dict(inner=master_inner_port, tls=master_tls_port) if tinysns_mutual_tls | bool else {}) }}

# The addresses of the router and the backup routers: for clients, for clients with TLS, and for reports of masters.
tinysns_routers: "{{ cluster_layout.routers | product([router_port]) | map('join', ':') }}"
tinysns_tls_routers: "{{ cluster_layout.routers | product([router_tls_port]) | map('join', ':') }}"
tinysns_inner_routers: "{{ cluster_layout.routers | product([router_inner_port]) | map('join', ':') }}"

# Part of the configuration files of all routers, masters and slaves.
tinysns_cluster_toml: |
  routers = {{ tinysns_routers | to_json }}
  {% if tinysns_mutual_tls | bool %}
  tls_routers = {{ tinysns_tls_routers | to_json }}
  {% endif %}
  members = [
  {% for member in cluster_layout.members %}
    {{ member }},
  {% endfor %}
  ]

# The settings of the router, and of the backup routers.
tinysns_router_toml: |
  listen = "{{ service_ip }}:{{ router_port }}"
  policy = "{{ router_policy }}"
  course_clients = "{{ router_course_clients }}"
  dialect = "{{ master_dialect }}"
  single_login = {{ master_single_login | bool | lower }}
  plaintext = {{ tinysns_plaintext | bool | lower }}
  hold_seconds = {{ router_hold_seconds }}
  {% if router_zookeeper %}
  zookeeper = "{{ router_zookeeper }}"
  {% endif %}
tinysns_router_tls_toml: |
  ca = "{{ tinysns_config }}/tls/ca.pem"
  certificate = "{{ tinysns_config }}/tls/router.pem"
  key = "{{ tinysns_config }}/tls/router.pem"
  listen = "{{ service_ip }}:{{ router_inner_port }}"

# The limits that both units have in common.
cluster_sandbox: |
  PrivateDevices=yes
  ProtectKernelTunables=yes
  ProtectKernelModules=yes
  ProtectControlGroups=yes
  ProtectKernelLogs=yes
  ProtectClock=yes
  ProtectHostname=yes
  NoNewPrivileges=yes
  CapabilityBoundingSet=
  RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
  RestrictNamespaces=yes
  RestrictRealtime=yes
  RestrictSUIDSGID=yes
  LockPersonality=yes
  MemoryDenyWriteExecute=yes
  SystemCallArchitectures=native
  SystemCallFilter=@system-service
