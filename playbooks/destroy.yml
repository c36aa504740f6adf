# Removes the service and ALL ITS DATA from all hosts: ansible-playbook playbooks/destroy.yml -e destroy_confirm=yes
# It also removes the certificate authority from this machine, unless you use --limit or a host is down.
# A certificate authority that another inventory may use stays.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: invocation.yml

- name: Lock the service
  ansible.builtin.import_playbook: lock.yml

- name: Remove the service
  hosts: router:masters
  gather_facts: false
  become: true
  vars:
    destroy_left: "{{ ansible_play_hosts_all | reject('in', ansible_play_hosts) }}"  # hosts that do not answer
  roles:
    - cluster  # for the paths to remove
  tasks:
    - name: Require a confirmation
      ansible.builtin.assert:
        that: destroy_confirm | default('no') | string | lower in ['yes', 'true']
        fail_msg: >-
          This removes every user, post and follow from {{ ansible_play_hosts | join(', ') }}; nothing was removed.
          To confirm, add -e destroy_confirm=yes.
        quiet: true
      run_once: true

    - name: Check root access
      check_root: {}

    - name: List the installed units
      ask:
        command: cd /etc/systemd/system && ls -d tinysns-*.service
      register: destroy_units
      failed_when: false  # there may be none

    - name: Stop and disable the units
      run_units:
        units: "{{ destroy_units.stdout_lines }}"
        state: stopped
        enabled: false
      when: destroy_units.stdout != ''

    - name: Remove all files and data
      put_files:
        files:
          - {path: /etc/systemd/system/tinysns-slave.service, gone: true}
          - {path: /etc/systemd/system/tinysns-router.service, gone: true}
          - {path: "{{ tinysns_data }}", gone: true}
          - {path: "{{ tinysns_config }}", gone: true}
          - {path: "{{ release_root }}/tinysns", gone: true}
          - {path: "/run/{{ tinysns_runtime }}", gone: true}
          - {path: /etc/update-motd.d/50-tinysns, gone: true}
          - {path: /usr/local/bin/sns, gone: true}
          - {path: /usr/local/bin/sns-sql, gone: true}
          - {path: /usr/local/share/bash-completion/completions/sns, gone: true}

    - name: Reload systemd
      run_units: {}
      when: destroy_units.stdout != ''

    - name: Remove the CA with the last host
      ansible.builtin.import_role:
        name: pki
        tasks_from: remove.yml
      when: ansible_limit is not defined and destroy_left | length == 0

    - name: Show the result
      ansible.builtin.debug:
        msg:
          - "removed    the service and all its data, from {{ ansible_play_hosts | join(', ') }}"
          - "CA         {{ destroy_ca if pki_ca.path is defined else 'kept for the remaining hosts' }}"
          - "next       {{ destroy_again if destroy_left | length > 0 else destroy_deploy }}"
      run_once: true
      when: not ansible_check_mode
      vars:
        destroy_ca: >-
          {{ 'removed' if pki_ca is changed and not pki_ca.kept else 'not removed: other inventories may use it' }}
        destroy_again: "run this again when {{ destroy_left | join(', ') }} can be reached: the data is still there"
        destroy_deploy: deploy.yml creates an empty cluster; your backups are untouched
