# For all roles: the collection's meta/limits.yml has the limits of each number, and a test sets each `example`.
# tasks/check.yml checks the settings of all roles once. This entry point is not called `main`, because Ansible
# would then check it again for each role that depends on this one.
argument_specs:
  settings:
    short_description: Settings shared by several roles. Except for the addresses, use the same values on all hosts
    options:
      service_ip:
        type: str
        description: This host's IPv4 address for clients and other hosts; `ansible_host` by default
        example: 198.51.100.11
      service_public_ip:
        type: str
        default: ""
        description: This host's IPv4 address for clients outside a NAT, with the same ports; empty for none
        example: 203.0.113.11
      router_port:
        type: int
        default: 3010
        description: Plaintext client port of all routers
        example: 4010
      master_port:
        type: int
        default: 3011
        description: Masters' plaintext client port
        example: 4011
      slave_port:
        type: int
        default: 3012
        description: Slaves' port for `sns status` and `sns logs`
        example: 4012
      master_peer_port:
        type: int
        default: 3013
        description: Masters' consensus port
        example: 4013
      router_inner_port:
        type: int
        default: 3014
        description: TLS port of all routers for masters' reports
        example: 4014
      master_inner_port:
        type: int
        default: 3015
        description: Masters' TLS port for routers, operators and other masters
        example: 4015
      router_tls_port:
        type: int
        default: 3016
        description: TLS client port of all routers
        example: 4016
      master_tls_port:
        type: int
        default: 3017
        description: Masters' TLS client port
        example: 4017
      tinysns_plaintext:
        type: bool
        default: true
        description: Open the plaintext `router_port` and `master_port`, which course clients need
        example: false
      tinysns_metrics_ip:
        type: str
        default: 127.0.0.1
        description: IPv4 listen address for metrics; `0.0.0.0` for all, empty to disable
        example: 0.0.0.0
      tinysns_metrics_port:
        type: int
        default: 3020
        description: Router's metrics port; the master uses port+1 and the slave port+2
        example: 4020
      tinysns_mutual_tls:
        type: bool
        default: true
        description: >-
          Use mutual TLS between processes, and open the TLS client ports. Stop all masters before changing this
        example: false
      tinysns_user:
        type: str
        default: tinysns
        description: System user that runs all processes
        example: sns
      tinysns_python:
        type: path
        default: /usr/bin/python3
        description: >-
          Python for the service and Ansible's modules on the hosts, 3.11 to 3.14. If the default is too old, the deploy
          finds or installs another for the service
        example: /bin/python3
      tinysns_config:
        type: path
        default: /etc/tinysns
        description: Configuration and certificate directory
        example: /etc/sns
      tinysns_data:
        type: path
        default: /srv/data/tinysns
        description: Master's log and data directory; its parent should be a dedicated disk
        example: /home/sns/data
      tinysns_runtime:
        type: str
        default: tinysns
        description: Directory name under `/run` for locks and sockets
        example: sns
      release_root:
        type: path
        default: /opt
        description: Directory under which releases are unpacked to `tinysns/ID`
        example: /srv/releases
      router_policy:
        type: str
        choices: [available, balanced]
        default: available
        description: >-
          What is balanced across masters: only a crowd's live timelines (`available`), or all writes and live timelines
          (`balanced`)
        example: balanced
      router_course_clients:
        type: str
        choices: [proxy, master]
        default: proxy
        description: >-
          Address given to course clients: the router, which proxies their requests (`proxy`), or the leader (`master`)
        example: master
      router_zookeeper:
        type: str
        default: ""
        description: ZooKeeper servers where routers register for course clients, as `host:port,host:port`
        example: 127.0.0.1:2181
      router_hold_seconds:
        type: float
        default: 10
        description: How long a proxied request without a deadline waits for a master
        example: 9
      master_dialect:
        type: str
        choices: [spring2019, spring2020, fall2022, fall2023, hw2]
        default: spring2019
        description: Reply texts for course clients; see docs/course.md
        example: fall2022
      master_single_login:
        type: bool
        default: false
        description: Reject a course client's login if its user has an open timeline
        example: true
