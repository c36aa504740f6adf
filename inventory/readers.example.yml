# Three masters and two readers, for many timelines. Copy this file to inventory/mine.yml, and write the addresses of
# your hosts into the copy. Then run:
#   ansible-playbook -i inventory/mine.yml deploy.yml
# docs/deploying.md shows how to add and remove hosts later. four-hosts.example.yml has examples of settings.
all:
  hosts:
    alpha: {ansible_host: 192.0.2.11}
    beta: {ansible_host: 192.0.2.12}
    gamma: {ansible_host: 192.0.2.13}
    delta: {ansible_host: 192.0.2.14}
    epsilon: {ansible_host: 192.0.2.15}
  children:
    router:  # exactly one
      hosts: {alpha: {}}
    masters:  # 1, 3, 4, 5 or 7; they vote
      hosts: {alpha: {}, beta: {}, gamma: {}}
    readers:  # they serve timelines, and do not vote; twelve hosts at most, with the masters
      hosts: {delta: {}, epsilon: {}}
    slaves:  # one for each master
      children: {masters: {}, readers: {}}
  vars:
    ansible_user: admin  # your SSH user: root, or a user with sudo
