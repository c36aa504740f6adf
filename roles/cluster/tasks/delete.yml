# Deletes the names of the service in `cluster_deleted_folders`: words that give the kind and the path of each folder.
- name: Delete the files of the service
  tinysns.cluster.run_script:
    script: "{{ cluster_own_names }} remove {{ cluster_deleted_folders }}"
  register: cluster_deleted
  changed_when: "'removed /' in cluster_deleted.stdout"

- name: List the other files, which stay
  ansible.builtin.debug:
    msg: "{{ cluster_kept }}"
  when: cluster_kept | length > 0
