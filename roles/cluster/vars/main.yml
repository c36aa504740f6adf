# Computed from the settings and the inventory. Do not set these.
release_path: "{{ release_root }}/tinysns/{{ release_built.id }}"  # playbooks/parts/build_releases.yml sets release_built

# Programs that tasks run on the hosts.
cluster_folder_functions: "{{ lookup('ansible.builtin.file', role_path ~ '/../cluster/files/folders.sh') }}"
cluster_outdated_program: "{{ lookup('ansible.builtin.file', role_path ~ '/../cluster/files/outdated.py') }}"

cluster_units: >-
  {{ 'tinysns-router' if inventory_hostname in groups['router'] else '' }}
  {{ 'tinysns-slave' if inventory_hostname in groups['slaves'] else '' }}

# The router, then the backup routers. These run in the slaves of the other hosts.
tinysns_routers: "{{ tinysns_router_lines.split() }}"
tinysns_router_lines: |
  {% for host in (groups['router'] + groups['slaves']) | unique %}
  {{ hostvars[host]['service_ip'] | default(hostvars[host]['ansible_host'] | default(host)) }}:{{ router_port }}
  {% endfor %}

# The routers' addresses for clients with TLS.
tinysns_tls_routers: "{{ tinysns_routers | map('regex_replace', ':.*', ':' ~ router_tls_port) }}"

# The routers' addresses for reports of masters.
tinysns_inner_routers: "{{ tinysns_routers | map('regex_replace', ':.*', ':' ~ router_inner_port) }}"

# The addresses and ports that this host must reach on the other hosts.
cluster_endpoints: |
  {% for host in (groups['router'] + groups['masters']) | unique if host != inventory_hostname %}
  {% set ip = hostvars[host]['service_ip'] | default(hostvars[host]['ansible_host'] | default(host)) %}
  {% if tinysns_plaintext | bool %}{{ ip }}:{{ router_port }} {% endif %}
  {% if tinysns_mutual_tls | bool %}{{ ip }}:{{ router_inner_port }} {{ ip }}:{{ router_tls_port }} {% endif %}
  {% if host in groups['masters'] %}
  {{ ip }}:{{ slave_port }} {{ ip }}:{{ master_peer_port }}
  {% if tinysns_plaintext | bool %}{{ ip }}:{{ master_port }} {% endif %}
  {% if tinysns_mutual_tls | bool %}{{ ip }}:{{ master_inner_port }} {{ ip }}:{{ master_tls_port }} {% endif %}
  {% endif %}
  {% endfor %}

# The node ids that the hosts have stored, such as "h1=1,h2=2". Each host has the list of all members in its settings,
# and its own id in its data.
cluster_seen_by: "{{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('cluster_seen', 'defined') }}"
cluster_lists: >-
  {{ (cluster_seen_by | map(attribute='cluster_seen.members') + cluster_seen_by | map(attribute='cluster_seen.member'))
     | join(',') }}

# Part of the configuration files of all routers, masters and slaves.
tinysns_cluster_toml: |
  routers = {{ tinysns_routers | to_json }}
  {% if tinysns_mutual_tls | bool %}
  tls_routers = {{ tinysns_tls_routers | to_json }}
  {% endif %}
  members = [
  {% for host in groups['masters'] %}
  {% set ip = hostvars[host]['service_ip'] | default(hostvars[host]['ansible_host'] | default(host)) %}
  {% set ports = 'address = "' ~ ip ~ ':' ~ master_port ~ '", slave = "' ~ ip ~ ':' ~ slave_port ~ '"' %}
  {% set ports = ports ~ ', peers = "' ~ ip ~ ':' ~ master_peer_port ~ '"' %}
  {% if tinysns_mutual_tls | bool %}
  {% set ports = ports ~ ', inner = "' ~ ip ~ ':' ~ master_inner_port ~ '"' %}
  {% set ports = ports ~ ', tls = "' ~ ip ~ ':' ~ master_tls_port ~ '"' %}
  {% endif %}
    { name = "{{ host }}", node = {{ cluster_nodes[host] }}, {{ ports }} },
  {% endfor %}
  ]
