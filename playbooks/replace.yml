# Replaces a host or its data disk while the other masters serve:
#   ansible-playbook playbooks/replace.yml -e replace_host=h3
# If it is interrupted, run it again. To delete data that cannot be used, add -e replace_discard=yes.
- name: One host is named
  hosts: localhost:all
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: It is one of the masters
      ansible.builtin.assert:
        that: replace_host | default('') in groups['masters'] | default([])
        fail_msg: >-
          Say which master is to be replaced, -e replace_host=NAME, one of
          {{ groups['masters'] | default([]) | join(', ') }}
        quiet: true
      run_once: true

- name: Look at everything before changing anything
  ansible.builtin.import_playbook: preflight.yml

- name: The host is there
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: It takes part
      ansible.builtin.assert:
        that: replace_host in groups['taking_part']
        fail_msg: >-
          Nothing was changed, because {{ replace_host }} must answer over SSH to become a member again: boot it, or put
          the new machine's address into the inventory, and leave out --limit if you gave one.
        quiet: true
      run_once: true

- name: Build
  ansible.builtin.import_playbook: build.yml

- name: The lost member is dismissed
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: It is judged and dismissed
      ansible.builtin.import_role:
        name: master
        tasks_from: dismiss.yml

- name: Its host gets all that a master needs, under a new node id
  hosts: "{{ replace_host | default('nobody') }}"
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The host is prepared
      ansible.builtin.import_role:
        name: base

    - name: The host has the release
      ansible.builtin.import_role:
        name: release

    - name: The host has its certificates
      ansible.builtin.import_role:
        name: pki

    - name: The master is configured
      ansible.builtin.import_role:
        name: master
        tasks_from: configure.yml

    - name: The master can be admitted
      ansible.builtin.import_role:
        name: master
        tasks_from: join.yml

    - name: The slave is configured, and starts the master
      ansible.builtin.import_role:
        name: slave

- name: The new member is admitted
  hosts: router:masters:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: It gets the data, and then a vote
      ansible.builtin.import_role:
        name: master
        tasks_from: admit.yml

- name: Install
  ansible.builtin.import_playbook: install.yml

- name: Refresh
  ansible.builtin.import_playbook: refresh.yml

- name: Verify
  ansible.builtin.import_playbook: verify.yml

- name: Remove what is no longer needed
  ansible.builtin.import_playbook: tidy.yml
