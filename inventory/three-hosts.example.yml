# Three hosts, the smallest cluster that survives the loss of one. Copy this file to inventory/mine.yml, and write the
# addresses of your hosts into the copy. Then run:
#   ansible-playbook -i inventory/mine.yml deploy.yml
# docs/deploying.md describes what the hosts need. four-hosts.example.yml has examples of settings.
all:
  hosts:
    alpha: {ansible_host: 192.0.2.11}
    beta: {ansible_host: 192.0.2.12}
    gamma: {ansible_host: 192.0.2.13}
  children:
    router:  # exactly one
      hosts: {alpha: {}}
    masters:  # to add or remove one later, see docs/deploying.md
      hosts: {alpha: {}, beta: {}, gamma: {}}
    slaves:  # one for each master
      children: {masters: {}}
  vars:
    ansible_user: admin  # your SSH user: root, or a user with sudo
