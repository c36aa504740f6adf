# Installs the release and its settings, creates the cluster once, and starts processes that do not run.
# A part of deploy.yml, upgrade.yml and replace.yml. Running processes stay as they are until a later play.
# The roles do not check their settings again, because preflight.yml has done it.
- name: Install the release
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Prepare the hosts
      ansible.builtin.import_role:
        name: tinysns.cluster.base
        rolespec_validate: false

    - name: Install the release
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        rolespec_validate: false

    - name: Install the certificates
      ansible.builtin.import_role:
        name: tinysns.cluster.pki
        rolespec_validate: false

- name: Set up masters and slaves
  hosts: masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Configure the master and create its data
      ansible.builtin.import_role:
        name: tinysns.cluster.master
        rolespec_validate: false

    - name: Configure and start the slave
      ansible.builtin.import_role:
        name: tinysns.cluster.slave
        rolespec_validate: false

- name: Set up the router
  hosts: router:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Configure and start the router
      ansible.builtin.import_role:
        name: tinysns.cluster.router
        rolespec_validate: false
