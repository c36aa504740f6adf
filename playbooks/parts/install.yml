# Installs the release and its settings, creates the cluster once, and starts processes that do not run.
# A part of deploy.yml, upgrade.yml and replace.yml. Running processes stay as they are until a later play.
# A host that fails drops out. Unless it is a reader, require_voters.yml then ends the playbook.
# The roles do not check their settings again, because preflight.yml has done it.
- name: Install the release and the certificates
  hosts: taking_part
  vars_files: ../../roles/pki/vars/main.yml
  gather_facts: false
  become: true
  tasks:
    - name: Inspect the hosts again if this playbook has changed them
      ansible.builtin.include_role:
        name: tinysns.cluster.cluster
        tasks_from: inspect.yml
      when: cluster_unpacked is defined

    - name: Prepare the hosts
      ansible.builtin.import_role:
        name: tinysns.cluster.base
        rolespec_validate: false

    - name: Install the release
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        rolespec_validate: false

    - name: Create the certificates
      ansible.builtin.import_role:
        name: tinysns.cluster.pki
        rolespec_validate: false
      when: tinysns_mutual_tls | bool

    - name: Install the scripts and the certificates
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: unpack.yml
      vars:
        cluster_files: "{{ cluster_scripts + pki_files }}"

- name: Create the cluster once, and start the slaves and their masters
  hosts: slaves:&taking_part
  gather_facts: false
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

- name: Configure and start the router
  hosts: router:&taking_part
  gather_facts: false
  become: true
  tasks:
    - name: Configure and start the router
      ansible.builtin.import_role:
        name: tinysns.cluster.router
        rolespec_validate: false

- name: Require the router and all voters
  ansible.builtin.import_playbook: require_voters.yml

- name: Flush the new files to disk, and remove a router that has moved
  hosts: taking_part
  vars_files: ../../roles/cluster/vars/main.yml
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Remove a router that has moved to another host
      ansible.builtin.import_role:
        name: tinysns.cluster.router
        tasks_from: remove.yml
        rolespec_validate: false
      when: inventory_hostname not in groups['router'] and 'tinysns-router' in cluster_seen.units

    - name: Flush the new files to disk  # `template` and `unarchive` do not
      tinysns.cluster.run_script:
        script: sync {{ cluster_written | map('quote') | join(' ') }}
      changed_when: false
      when: cluster_written | length > 0
