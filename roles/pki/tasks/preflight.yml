# Runs after hosts.yml of the role `cluster`. Masters cannot connect to each other if only some of them use TLS, or if
# they trust different certificate authorities.
- name: Require a stop before TLS is switched on or off
  ansible.builtin.assert:
    that: cluster_seen.runs != 'active' or cluster_seen.tls in ['', tinysns_mutual_tls | bool | int | string]
    fail_msg: >-
      {{ inventory_hostname }}: its master runs {{ 'with' if cluster_seen.tls == '1' else 'without' }} TLS, and
      tinysns_mutual_tls is {{ tinysns_mutual_tls | bool | lower }}: masters with it and without do not speak with each
      other, so stop all first: ansible-playbook playbooks/stop.yml
    quiet: true
  when: cluster_seen is defined and inventory_hostname in groups['masters']

- name: Require the CA that the running masters trust
  ansible.builtin.assert:
    that: cluster_seen.runs != 'active' or not pki_believed or pki_believed | select('in', pki_file) | length > 0
    fail_msg: >-
      {{ inventory_hostname }}: its master believes in an authority that is not in {{ pki_folder }} here: deploy from
      the machine that has it, or bring that folder from there. If it is lost, a new one is made once all masters are
      stopped: ansible-playbook playbooks/stop.yml
    quiet: true
  vars:
    pki_file: "{{ lookup('ansible.builtin.file', pki_folder ~ '/ca.pem', errors='ignore') | default('', true) }}"
    pki_believed: "{{ cluster_seen.authorities.split() }}"
  when: cluster_seen is defined and inventory_hostname in groups['masters'] and tinysns_mutual_tls | bool
