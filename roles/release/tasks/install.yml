- name: Unpack the release
  tinysns.cluster.unpack:
    archive: "{{ release_archive }}"
    into: "{{ release_root }}"
  when:
    - release_built.id not in cluster_seen.releases.split()
    - not ansible_check_mode  # with --check, the folder may not exist

# Without byte code, processes start slowly. The options are those of scripts/build_release. `zz-complete` comes
# last, because it marks a complete release.
- name: Compile the release if the control machine has another Python
  ansible.builtin.raw: >-
    umask 022 && cd {{ release_path }} &&
    {{ tinysns_python }} -m compileall -qq --invalidation-mode unchecked-hash -x /pygments/ site && touch zz-complete
  changed_when: true
  when:
    - not release_built.compiled
    - release_built.id not in cluster_seen.releases.split()
    - not ansible_check_mode

- name: Install the command sns and its bash completion
  tinysns.cluster.put_files:
    files:
      - {path: /usr/local/bin/sns, content: "{{ lookup('ansible.builtin.template', 'sns.j2') }}", mode: "0755"}
      - path: /usr/local/share/bash-completion/completions/sns
        content: |
          eval "$(/usr/local/bin/sns completion bash)"
        mode: "0644"
