# For all roles: programs read the limits in a description, such as "(1024 to 65535)", and a test sets each `example`.
# tasks/check.yml checks the settings of all roles once. This entry point is not called `main`, because Ansible
# would then check it again for each role that depends on this one.
argument_specs:
  settings:
    short_description: Settings that several roles use. Set them for all hosts alike, except the addresses
    options:
      service_ip:
        type: str
        description: IPv4 address at which clients and the other hosts reach this host; `ansible_host` by default
        example: 198.51.100.11
      service_public_ip:
        type: str
        default: ""
        description: IPv4 address at which clients outside a NAT reach this host, with the same ports; empty for none
        example: 203.0.113.11
      router_port:
        type: int
        default: 3010
        description: Port of the router and the backup routers for clients without TLS (1024 to 65535)
        example: 4010
      master_port:
        type: int
        default: 3011
        description: Port of the masters for clients without TLS (1024 to 65535)
        example: 4011
      slave_port:
        type: int
        default: 3012
        description: Port of the slaves for `sns status` and `sns logs` (1024 to 65535)
        example: 4012
      master_peer_port:
        type: int
        default: 3013
        description: Port of the masters for consensus (1024 to 65535)
        example: 4013
      router_inner_port:
        type: int
        default: 3014
        description: Port of the router and the backup routers for reports of masters, with TLS (1024 to 65535)
        example: 4014
      master_inner_port:
        type: int
        default: 3015
        description: Port of the masters for routers, operators and other masters, with TLS (1024 to 65535)
        example: 4015
      router_tls_port:
        type: int
        default: 3016
        description: Port of the router and the backup routers for clients with TLS (1024 to 65535)
        example: 4016
      master_tls_port:
        type: int
        default: 3017
        description: Port of the masters for clients with TLS (1024 to 65535)
        example: 4017
      tinysns_plaintext:
        type: bool
        default: true
        description: Open `router_port` and `master_port`, which have no TLS; course clients need them
        example: false
      tinysns_metrics_ip:
        type: str
        default: 127.0.0.1
        description: IPv4 address of the host for metrics; `0.0.0.0` for all addresses, empty for no metrics
        example: 0.0.0.0
      tinysns_metrics_port:
        type: int
        default: 3020
        description: >-
          Port of the router for metrics; the master uses the next one, and the slave the one after it (1024 to 65533)
        example: 4020
      tinysns_mutual_tls:
        type: bool
        default: true
        description: >-
          Use TLS with certificates on both sides between processes, and open the ports with TLS for clients. Stop all
          masters before you change this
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
          Python that runs the service and Ansible's modules on the hosts, 3.11 to 3.14. If the default is too old,
          the deploy finds or brings another one for the service
        example: /bin/python3
      tinysns_config:
        type: path
        default: /etc/tinysns
        description: Folder for configuration and certificates
        example: /etc/sns
      tinysns_data:
        type: path
        default: /srv/data/tinysns
        description: >-
          Folder for the log and the data of the master; the folder above it is best a disk of its own
        example: /home/sns/data
      tinysns_runtime:
        type: str
        default: tinysns
        description: Name of the folder below `/run` for locks and sockets
        example: sns
      release_root:
        type: path
        default: /opt
        description: Folder for releases, which are unpacked to `tinysns/ID` below it
        example: /srv/releases
      router_policy:
        type: str
        choices: [available, balanced]
        default: available
        description: >-
          When writes and live timelines spread over the masters: timelines of a crowd (`available`), or
          all from the first client (`balanced`)
        example: balanced
      router_course_clients:
        type: str
        choices: [proxy, master]
        default: proxy
        description: >-
          Address that course clients get: the router, which forwards their calls (`proxy`), or the leader (`master`)
        example: master
      router_zookeeper:
        type: str
        default: ""
        description: ZooKeeper servers in which routers register for course clients, as `host:port,host:port`
        example: 127.0.0.1:2181
      router_hold_seconds:
        type: float
        default: 10
        description: Seconds that a router waits for a master when it forwards a call without a deadline (0.1 to 600)
        example: 9
      master_dialect:
        type: str
        choices: [spring2019, spring2020, fall2022, fall2023, hw2]
        default: spring2019
        description: Texts of the replies to course clients; docs/course.md lists them
        example: fall2022
      master_single_login:
        type: bool
        default: false
        description: Reject the login of a course client if its user has a timeline open
        example: true
