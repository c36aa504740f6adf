# Keep this folder on the control machine only. Anyone who has it can add masters to the cluster.
# If another inventory has this name, action_plugins/ca_folder.py adds a suffix.
pki_folder: "{{ role_path | realpath | dirname | dirname }}/pki/{{ inventory_file | basename | splitext | first }}"
