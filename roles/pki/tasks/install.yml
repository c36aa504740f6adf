- name: Install the certificates
  tinysns.cluster.put_files:
    files: "{{ pki_files + (pki_files_of_masters if inventory_hostname in groups['masters'] else []) }}"
  diff: false  # the files contain keys
