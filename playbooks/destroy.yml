# Removes the service and ALL ITS DATA from all hosts: ansible-playbook playbooks/destroy.yml -e destroy_confirm=yes
# It also removes the certificate authority from this machine, unless you use --limit or a host is down.
# With --limit, it refuses to leave the other members without a quorum that has the right data.
# A certificate authority that another inventory may use stays. So do all files that the service has not created.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml
  vars:
    invocation_uses:
      [destroy_confirm, pki_folder, release_root, tinysns_config, tinysns_data, tinysns_python, tinysns_runtime,
       tinysns_user]

- name: Check the settings
  hosts: tinysns_hosts
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  tasks:
    - name: Check the folders in the settings
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: check.yml
      vars:
        cluster_purpose: destroy

- name: Lock the service
  ansible.builtin.import_playbook: parts/take_lock.yml

- name: Remove the service
  hosts: tinysns_hosts
  gather_facts: false
  become: true
  vars:
    destroy_left: "{{ ansible_play_hosts_all | reject('in', ansible_play_hosts) }}"  # hosts that do not answer
  tasks:
    - name: Check root access
      tinysns.cluster.check_root: {}

    - name: Check the folders and remove the service
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: remove.yml

    - name: Remove the CA with the last host
      ansible.builtin.import_role:
        name: tinysns.cluster.pki
        tasks_from: remove.yml
      when: ansible_limit is not defined and destroy_left | length == 0 and members_verdict.voters | length == 0

    - name: Show the result
      ansible.builtin.debug:
        msg:
          - "removed    the service, from {{ ansible_play_hosts | join(', ') }}"
          - "data       {{ destroy_not_found if destroy_empty | length > 0 else 'removed' }}"
          - "CA         {{ destroy_ca if pki_ca.path is defined else 'kept for the remaining hosts' }}"
          - "others     {{ destroy_others if destroy_shared | length > 0 else 'no other files found' }}"
          - "next       {{ destroy_again if destroy_left | length > 0 else destroy_deploy }}"
      run_once: true
      when: not ansible_check_mode
      vars:
        destroy_empty: >-
          {{ groups['slaves'] | select('in', ansible_play_hosts) | map('extract', hostvars)
             | rejectattr('cluster_seen.has_data') | map(attribute='inventory_hostname') }}
        destroy_not_found: >-
          none found on {{ destroy_empty | join(', ') }}: if a disk is not mounted there, mount it and run this again
        destroy_shared: >-
          {{ ansible_play_hosts | map('extract', hostvars) | selectattr('cluster_deleted.stdout', 'search', 'kept /')
             | map(attribute='inventory_hostname') + (['this machine'] if pki_ca.others | default([]) else []) }}
        destroy_others: "files that the service has not created stay on {{ destroy_shared | join(', ') }}; see above"
        destroy_ca: >-
          {{ 'removed' if pki_ca is changed and not pki_ca.kept else 'not removed: other inventories may use it' }}
        destroy_again: "run this again when {{ destroy_left | join(', ') }} can be reached: the data is still there"
        destroy_deploy: >-
          {{ destroy_members if members_verdict.wiped else 'the other hosts keep the cluster' if members_verdict.voters
             else 'deploy.yml creates an empty cluster; your backups are untouched' }}
        destroy_members: >-
          {{ members_verdict.wiped | join(', ') }} is still a member: rebuild it with playbooks/replace.yml, or deploy
          with remove_hosts
