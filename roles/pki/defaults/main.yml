# Keep this folder on the control machine only. Anyone who has it can add masters to the cluster.
# If another inventory has this name, the action ca_folder adds a suffix.
pki_folder: "{{ cluster_home }}/pki/{{ inventory_file | basename | splitext | first }}"
