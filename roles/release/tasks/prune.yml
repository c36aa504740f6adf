- name: Remove old releases  # except the one that rollback.yml needs
  ansible.builtin.shell:
    cmd: |
      set -o pipefail
      ls -1t --time=ctime -d {{ release_root }}/tinysns/*/ |
      sed '\,^{{ release_path }}/$,d' | tail -n +{{ release_keep }} |
      while read -r release; do
        grep -qsF "$release" {{ tinysns_config }}/previous.tar || { rm -r "$release" && echo "removed $release"; }
      done
    executable: /bin/bash
  register: release_prune
  changed_when: release_prune.stdout != ''
  when: ([release_built.id] + cluster_seen.releases.split()) | unique | length > release_keep | int
