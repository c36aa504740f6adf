# build.yml runs earlier, on the control machine. prune.yml runs at the end of a deploy.
# The file `zz-complete` of a release has the checksum of its other files, with their names, owners and modes.
- name: Compare the installed release with its checksum
  tinysns.cluster.run_script:
    script: cd {{ release_path }} && [ "$({{ release_checksum }})" = "$(cat zz-complete)" ]
  register: release_compared
  changed_when: release_compared.rc != 0
  failed_when: false
  check_mode: false

- name: Install a new release, or replace a damaged one
  when: release_compared is changed and not ansible_check_mode  # with --check, the folder may not exist
  block:
    - name: Create an empty folder for it, and measure the free space
      tinysns.cluster.run_script:
        script: |
          {{ cluster_room_functions }}
          set -e
          rm -rf --one-file-system {{ cluster_unpacking }}
          mkdir {{ cluster_unpacking }}
          print_room {{ tinysns_config | quote }} {{ cluster_unpacking }}
      register: release_space
      changed_when: false

    - name: Require room for the release
      ansible.builtin.assert:
        that: release_free_mb | int >= release_needed_mb | int
        fail_msg: >-
          {{ release_root }} has {{ release_free_mb }} MB free, and the release needs {{ release_needed_mb }}: make
          room, and run the same playbook again.
        quiet: true
      vars:
        release_room: "{{ release_space.stdout | regex_findall('room ([0-9]+ [0-9]+)') | last | split }}"
        release_free_mb: "{{ release_room[0] }}"
        release_reserve_mb: "{{ release_room[1] }}"  # 0 unless a master has its data on this disk
        release_code_mb: 80
        release_python_mb: "{{ 0 if cluster_seen.service_python.path else 160 }}"
        release_size_mb: "{{ release_code_mb + release_python_mb | int }}"
        # On a master's disk, the reserve must stay free beside the uploaded archive.
        release_archive_mb: "{{ release_size_mb if release_reserve_mb | int else 0 }}"
        release_needed_mb: "{{ [release_size_mb, release_archive_mb, release_reserve_mb] | map('int') | sum }}"

    - name: Unpack the release
      ansible.builtin.unarchive:
        src: "{{ release_built.archive }}"
        dest: "{{ cluster_unpacking }}"

    - name: Mark the processes of a damaged release
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: mark_outdated.yml
      when: cluster_seen.release == release_built.id

    # Without byte code, processes start slowly. The options are those of scripts/releases/archive.py.
    - name: Compile it, flush it to the disk, and move it into place
      tinysns.cluster.run_script:
        script: |
          set -e
          umask 022
          cd {{ cluster_unpacking }}/tinysns/{{ release_built.id }}
          {% if not release_built.compiled %}
          {{ cluster_python | replace(release_path, '.') }} -I -B -m compileall -q \
            --invalidation-mode unchecked-hash -x /pygments/ .
          {% endif %}
          {{ release_checksum }} >../checksum
          mv ../checksum zz-complete
          sync --file-system .
          mkdir -p {{ release_path }}  # that of a damaged release can hold other files
          rm -f {{ release_path }}/zz-complete
          chown --reference=. {{ release_path }}
          chmod "0$(stat --format=%04a .)" {{ release_path }}
          for part in {{ release_parts }} zz-complete; do
            [ ! -e {{ release_path }}/$part ] || mv -T {{ release_path }}/$part ../damaged-$part
            mv -T $part {{ release_path }}/$part
          done
          sync {{ release_path }} {{ release_path | dirname }}
      changed_when: true
  always:
    - name: Remove the folder for unpacking
      tinysns.cluster.run_script:
        script: rm -rf --one-file-system {{ cluster_unpacking }}
      changed_when: false
