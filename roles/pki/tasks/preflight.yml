# Runs after hosts.yml of the role `cluster`. Masters cannot connect to each other if only some of them use TLS, or if
# they trust different certificate authorities.
- name: Require a stop before TLS is switched on or off
  ansible.builtin.assert:
    that: not cluster_seen.runs or cluster_seen.tls in [none, tinysns_mutual_tls | bool]
    fail_msg: >-
      {{ inventory_hostname }}: its master runs {{ 'with' if cluster_seen.tls else 'without' }} TLS, and
      tinysns_mutual_tls is {{ tinysns_mutual_tls | bool | lower }}. Masters with and without TLS cannot connect, so
      stop all of them first: ansible-playbook playbooks/stop.yml
    quiet: true
  when: cluster_seen is defined

- name: Find the CA folder
  ansible.builtin.import_tasks: folder.yml
  vars:
    pki_state: found
  when: tinysns_mutual_tls | bool

- name: Check that the hosts trust that CA
  ansible.builtin.import_role:
    name: tinysns.cluster.cluster
    tasks_from: check.yml
  when: tinysns_mutual_tls | bool
