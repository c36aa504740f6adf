# build.yml runs earlier, on the control machine. prune.yml runs at the end of a deploy.
# `zz-complete` marks a complete release. It is the last file in the archive, or is created after the byte code.
- name: Install a new release
  when:
    - release_built.id not in cluster_seen.releases
    - not ansible_check_mode  # with --check, the folder may not exist
  block:
    - name: Unpack the release
      ansible.builtin.unarchive:
        src: "{{ release_built.archive }}"
        dest: "{{ release_root }}"

    # Without byte code, processes start slowly. The options are those of scripts/build_release.
    - name: Compile the release if it was built with another Python
      ansible.builtin.shell:
        cmd: >-
          umask 022 &&
          {{ tinysns_python }} -m compileall -qq --invalidation-mode unchecked-hash -x /pygments/ site &&
          touch zz-complete
        chdir: "{{ release_path }}"
      changed_when: true
      when: not release_built.compiled
