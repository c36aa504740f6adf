# Installs `cluster_files` from one archive. `template` and `copy` would start two programs on the host for each file.
- name: Select the files that differ
  ansible.builtin.set_fact:
    cluster_unpacked: "{{ query('tinysns.cluster.differing', *cluster_files) }}"

- name: Unpack the scripts and the certificates
  ansible.builtin.unarchive:
    src: "{{ lookup('tinysns.cluster.archive', *cluster_unpacked) }}"
    dest: /
    extra_opts: [--keep-directory-symlink]
  when: cluster_unpacked | length > 0 and not ansible_check_mode

- name: List the files that a deploy would unpack  # `unarchive` has no check mode for tar
  ansible.builtin.debug:
    msg: "{{ cluster_unpacked | map(attribute='dest') }}"
  changed_when: true
  when: cluster_unpacked | length > 0 and ansible_check_mode
