# Runs after hosts.yml of the role `cluster`. Masters cannot connect to each other if only some of them use TLS, or if
# they trust different certificate authorities.
- name: Require a stop before TLS is switched on or off
  ansible.builtin.assert:
    that: cluster_seen.runs != 'active' or cluster_seen.tls in ['', tinysns_mutual_tls | bool | int | string]
    fail_msg: >-
      {{ inventory_hostname }}: its master runs {{ 'with' if cluster_seen.tls == '1' else 'without' }} TLS, and
      tinysns_mutual_tls is {{ tinysns_mutual_tls | bool | lower }}. Masters with and without TLS cannot connect, so
      stop all of them first: ansible-playbook playbooks/stop.yml
    quiet: true
  when: cluster_seen is defined and inventory_hostname in groups['masters']

- name: Find the CA folder
  ansible.builtin.import_tasks: folder.yml
  vars:
    pki_state: found
  when: tinysns_mutual_tls | bool

- name: Require the CA that the running masters trust
  ansible.builtin.assert:
    that: cluster_seen.runs != 'active' or not pki_trusted or pki_trusted | select('in', pki_file) | length > 0
    fail_msg: >-
      {{ inventory_hostname }}: its master trusts a CA that is not in {{ pki_ca.path }}. Copy the CA folder from the
      machine that deployed the cluster, or set pki_folder. If it is lost, stop all masters, and the next deploy creates
      a new CA: ansible-playbook playbooks/stop.yml
    quiet: true
  vars:
    pki_file: "{{ lookup('ansible.builtin.file', pki_ca.path ~ '/ca.pem', errors='ignore') | default('', true) }}"
    pki_trusted: "{{ cluster_seen.authorities.split() }}"
  when: cluster_seen is defined and inventory_hostname in groups['masters'] and tinysns_mutual_tls | bool
