- name: Ensure that the CA folder of this inventory is {{ pki_state }}
  tinysns.cluster.ca_folder:
    state: "{{ pki_state }}"
    folder: "{{ pki_folder }}"
    root: "{{ role_path | realpath | dirname | dirname }}/pki"
    inventory_files: "{{ (groups['router'] + groups['masters']) | map('extract', hostvars, 'inventory_file') }}"
    sources: "{{ ansible_inventory_sources }}"
    trusted: "{{ cluster_seen_by | map(attribute='cluster_seen.authorities') | map('split') | flatten }}"
  register: pki_ca
  run_once: true
