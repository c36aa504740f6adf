# Every host has a certificate for a router. Hosts with a master have two more.
pki_names: >-
  {{ (groups['slaves'] | product(['master', 'operator']) + groups['tinysns_hosts'] | product(['router']))
     | map('join', '.') }}

pki_own: "{{ pki_ca.path }}/{{ inventory_hostname }}"
pki_files: >-
  {{ pki_files_of_all + (pki_files_of_masters if inventory_hostname in groups['slaves'] else [])
     if tinysns_mutual_tls | bool else [] }}
pki_files_of_all:
  - {dest: "{{ tinysns_config }}/tls", mode: "0755"}
  - {src: "{{ pki_ca.path }}/ca.pem", dest: "{{ tinysns_config }}/tls/ca.pem", mode: "0444"}
  - src: "{{ pki_own }}.router.pem"
    dest: "{{ tinysns_config }}/tls/router.pem"
    mode: "0400"
    owner: "{{ tinysns_user }}"
pki_files_of_masters:
  - {src: "{{ pki_own }}.operator.pem", dest: "{{ tinysns_config }}/tls/operator.pem", mode: "0400"}
  - src: "{{ pki_own }}.master.pem"
    dest: "{{ tinysns_config }}/tls/master.pem"
    mode: "0400"
    owner: "{{ tinysns_user }}"

pki_command: ["{{ ansible_playbook_python }}", "{{ role_path }}/../../scripts/make_certificates"]
