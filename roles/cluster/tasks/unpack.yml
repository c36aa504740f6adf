# Installs `cluster_files` from one archive. `template` and `copy` would start two programs on the host for each file.
- name: Select the files that differ
  ansible.builtin.set_fact:
    cluster_unpacked: "{{ query('tinysns.cluster.differing', *cluster_files) }}"

- name: Install the files
  when: cluster_unpacked | length > 0 and not ansible_check_mode
  vars:
    cluster_staging: tinysns-unpacked
  block:
    - name: Unpack the scripts and the certificates
      ansible.builtin.unarchive:
        src: "{{ lookup('tinysns.cluster.archive', *cluster_unpacked, folder=cluster_staging) }}"
        dest: /run
      changed_when: false

    - name: Move them into place  # tar would delete a file before its replacement is complete
      tinysns.cluster.run_script:
        script: |
          set -e
          new=
          trap 'rm -rf /run/{{ cluster_staging }} "$new"' EXIT
          {% for file in cluster_unpacked %}
          {% set options = '--mode=0%s --owner=%s --group=root' % (file.mode, file.owner) %}
          {% if 'src' in file %}
          new={{ file.dest | quote }}.new
          install {{ options }} /run/{{ cluster_staging }}/{{ loop.index }} "$new"
          sync "$new"
          mv -fT "$new" {{ file.dest | quote }}
          {% else %}
          install {{ options }} --directory {{ file.dest | quote }}
          {% endif %}
          {% endfor %}
      changed_when: true

- name: List the files that a deploy would install  # `unarchive` has no check mode for tar
  ansible.builtin.debug:
    msg: "{{ cluster_unpacked | map(attribute='dest') }}"
  changed_when: true
  when: cluster_unpacked | length > 0 and ansible_check_mode
