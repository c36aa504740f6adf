# Rotates all certificates and the certificate authority. The service keeps running.
# The rotation takes three rounds of rolling restarts. If it is interrupted, run it again. You can deploy in
# between. TLS clients on other machines need the new ca.pem before the second round. For them, first run the
# playbook with -e rotate_until=introduce. Then copy ca.pem to the clients, and run it without this option.
- name: Check the inventory and the hosts
  ansible.builtin.import_playbook: preflight.yml
  vars:
    invocation_uses: [rotate_until]

- name: Check that certificates can be rotated
  hosts: masters
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  tasks:
    - name: Require TLS and all hosts
      ansible.builtin.assert:
        that:
          - cluster_seen.tls is true
          - groups['taking_part'] | length == groups['tinysns_hosts'] | length
          - not ansible_check_mode  # each round needs the files of the previous one
        fail_msg: >-
          Nothing was changed: certificates are replaced on all hosts together, without --limit, skip_unreachable
          and --check, and only where tinysns_mutual_tls is true.
        quiet: true
      run_once: true

- name: Check that the cluster is healthy
  ansible.builtin.import_playbook: parts/wait_until_healthy.yml

- name: Trust a new CA beside the old one
  ansible.builtin.import_playbook: parts/rotation_step.yml
  vars: {pki_step: introduce}

- name: Switch to certificates of the new CA
  ansible.builtin.import_playbook: parts/rotation_step.yml
  vars: {pki_step: change}
  when: rotate_until | default('') != 'introduce'

- name: Stop trusting the old CA
  ansible.builtin.import_playbook: parts/rotation_step.yml
  vars: {pki_step: retire}
  when: rotate_until | default('') != 'introduce'

- name: Finish the rotation
  hosts: router
  gather_facts: false
  tasks:
    - name: Show the result
      ansible.builtin.debug:
        msg: "{{ rotate_begun if rotate_until | default('') == 'introduce' else rotate_done }}"
      vars:
        rotate_begun:
          - "done       all processes trust a new CA beside the old one"
          - "next       copy ca.pem from the CA folder to TLS clients, and run this without rotate_until"
        rotate_done:
          - "done       the CA and all certificates are new; the old ones are rejected"
          - "next       keep a copy of {{ pki_ca.path }}, and give its ca.pem to TLS clients"
