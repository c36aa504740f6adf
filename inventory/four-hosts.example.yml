# Four hosts. Copy this file to inventory/mine.yml, and write the addresses of your hosts into the copy. Then run:
#   ansible-playbook -i inventory/mine.yml deploy.yml
# docs/deploying.md describes what the hosts need.
all:
  hosts:
    alpha:
      ansible_host: 192.0.2.11
      # service_ip: 198.51.100.11  # if clients and the other hosts need another address than SSH
    beta: {ansible_host: 192.0.2.12}
    gamma: {ansible_host: 192.0.2.13}
    delta: {ansible_host: 192.0.2.14}
  children:
    router:  # exactly one
      hosts: {alpha: {}}
    masters:  # 1, 3, 4, 5 or 7; to add or remove one later, see docs/deploying.md
      hosts: {alpha: {}, beta: {}, gamma: {}, delta: {}}
    slaves:  # one for each master
      children: {masters: {}}
  vars:
    ansible_user: admin  # your SSH user: root, or a user with sudo
    # Examples of settings. docs/reference.md lists all settings.
    # router_policy: balanced  # even a few clients spread over the masters
    # master_dialect: fall2022  # the replies that your course clients expect; see docs/course.md
    # master_single_login: true  # reject a second login while a user has a timeline open
    # router_course_clients: master  # course clients connect to the leader, not through a router
    # router_hold_seconds: 10  # how long a router waits for a master
    # slave_restart_delay_seconds: 25  # between the end of a master and its restart
