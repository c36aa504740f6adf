# Installs the release and its settings, creates the cluster once, and starts processes that do not run.
# A part of deploy.yml, upgrade.yml and replace.yml. Running processes stay as they are until a later play.
# The roles do not check their settings again, because preflight.yml has done it.
- name: The hosts have the release
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The hosts are prepared
      ansible.builtin.import_role:
        name: base
        rolespec_validate: false

    - name: The hosts have the release
      ansible.builtin.import_role:
        name: release
        rolespec_validate: false

    - name: The hosts have their certificates
      ansible.builtin.import_role:
        name: pki
        rolespec_validate: false

- name: Masters and slaves are configured, founded and started
  hosts: masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The master is configured and founded
      ansible.builtin.import_role:
        name: master
        rolespec_validate: false

    - name: The slave is configured and started, and starts the master
      ansible.builtin.import_role:
        name: slave
        rolespec_validate: false

- name: The router is configured and started
  hosts: router:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The router is configured and started
      ansible.builtin.import_role:
        name: router
        rolespec_validate: false
