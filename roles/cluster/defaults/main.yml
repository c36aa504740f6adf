# README.md describes each setting.

# An address, because looking up a name could delay a failover.
service_ip: "{{ ansible_host | default(inventory_hostname) }}"
service_public_ip: ""
router_port: 3010
master_port: 3011
slave_port: 3012
master_peer_port: 3013
router_inner_port: 3014
master_inner_port: 3015
router_tls_port: 3016
master_tls_port: 3017
tinysns_plaintext: true
tinysns_metrics_ip: 127.0.0.1
tinysns_metrics_port: 3020

tinysns_mutual_tls: true
tinysns_user: tinysns
tinysns_python: /usr/bin/python3
tinysns_config: /etc/tinysns
tinysns_data: /srv/data/tinysns
tinysns_runtime: tinysns
release_root: /opt

# For the router, and for the backup routers in the slaves.
router_policy: available
router_course_clients: proxy
router_zookeeper: ""
router_hold_seconds: 10

# For masters and routers.
master_dialect: spring2019
master_single_login: false
