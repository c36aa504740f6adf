# Replaces a host or its data disk while the other masters serve:
#   ansible-playbook playbooks/replace.yml -e replace_host=h3
# If it is interrupted, run it again. To delete data that cannot be used, add -e replace_discard=yes.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml

- name: Check replace_host
  hosts: localhost:all
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Require the name of a master
      ansible.builtin.assert:
        that: replace_host | default('') in groups['masters'] | default([])
        fail_msg: >-
          Name the master to replace with -e replace_host=NAME, one of
          {{ groups['masters'] | default([]) | join(', ') }}
        quiet: true
      run_once: true

- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: preflight.yml

- name: Check the host to replace
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Require that the host is reachable
      ansible.builtin.assert:
        that: replace_host in groups['taking_part']
        fail_msg: >-
          Nothing was changed, because {{ replace_host }} must answer over SSH to become a member again: boot it, or put
          the new machine's address into the inventory, and leave out --limit if you gave one.
        quiet: true
      run_once: true

- name: Build
  ansible.builtin.import_playbook: parts/build_releases.yml

- name: Remove the lost member
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Check and remove the member
      ansible.builtin.import_role:
        name: tinysns.cluster.master
        tasks_from: dismiss.yml

- name: Set up the host with a new node id
  hosts: "{{ replace_host | default('nobody') }}"
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Prepare the host
      ansible.builtin.import_role:
        name: tinysns.cluster.base

    - name: Install the release
      ansible.builtin.import_role:
        name: tinysns.cluster.release

    - name: Install the certificates
      ansible.builtin.import_role:
        name: tinysns.cluster.pki

    - name: Configure the master
      ansible.builtin.import_role:
        name: tinysns.cluster.master
        tasks_from: configure.yml

    - name: Create the data of the new member
      ansible.builtin.import_role:
        name: tinysns.cluster.master
        tasks_from: join.yml

    - name: Configure and start the slave
      ansible.builtin.import_role:
        name: tinysns.cluster.slave

- name: Add the new member
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: Copy the data and promote the member
      ansible.builtin.import_role:
        name: tinysns.cluster.master
        tasks_from: admit.yml

- name: Install
  ansible.builtin.import_playbook: parts/install.yml

- name: Restart outdated processes
  ansible.builtin.import_playbook: parts/restart_outdated.yml

- name: Verify
  ansible.builtin.import_playbook: verify.yml

- name: Check what the processes run
  ansible.builtin.import_playbook: parts/check_processes.yml

- name: Clean up
  ansible.builtin.import_playbook: parts/clean_up.yml
