- name: Ensure that the CA folder of this inventory is {{ pki_state }}
  tinysns.cluster.ca_folder:
    state: "{{ pki_state }}"
    folder: "{{ pki_folder }}"
    root: "{{ cluster_home }}/pki"
    inventory_files: "{{ groups['tinysns_hosts'] | map('extract', hostvars, 'inventory_file') }}"
    sources: "{{ ansible_inventory_sources }}"
    trusted: >-
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('cluster_seen.authorities', 'defined')
         | map(attribute='cluster_seen.authorities') | flatten }}
  register: pki_ca
  run_once: true
