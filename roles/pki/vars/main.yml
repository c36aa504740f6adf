# The certificates of each host with a master. Every host also has one for its router or backup router.
pki_of_masters: [master, operator]
pki_names: >-
  {{ groups['masters'] | product(pki_of_masters) | map('join', '.') | list
     + (groups['router'] + groups['masters']) | unique | product(['router']) | map('join', '.') | list }}

pki_reading:  # --check does not create missing certificates
  rstrip: false
  errors: "{{ 'ignore' if ansible_check_mode else 'strict' }}"
pki_own: "{{ pki_ca.path }}/{{ inventory_hostname }}"
pki_files:
  - {path: "{{ tinysns_config }}/tls", mode: "0755"}
  - path: "{{ tinysns_config }}/tls/ca.pem"
    content: "{{ lookup('ansible.builtin.file', pki_ca.path ~ '/ca.pem', **pki_reading) | default('', true) }}"
    mode: "0444"
  - path: "{{ tinysns_config }}/tls/router.pem"
    content: "{{ lookup('ansible.builtin.file', pki_own ~ '.router.pem', **pki_reading) | default('', true) }}"
    owner: "{{ tinysns_user }}"
    mode: "0400"
pki_files_of_masters:
  - path: "{{ tinysns_config }}/tls/master.pem"
    content: "{{ lookup('ansible.builtin.file', pki_own ~ '.master.pem', **pki_reading) | default('', true) }}"
    owner: "{{ tinysns_user }}"
    mode: "0400"
  - path: "{{ tinysns_config }}/tls/operator.pem"
    content: "{{ lookup('ansible.builtin.file', pki_own ~ '.operator.pem', **pki_reading) | default('', true) }}"
    mode: "0400"

pki_command: ["{{ ansible_playbook_python }}", "{{ role_path }}/../../scripts/make_certificates"]
