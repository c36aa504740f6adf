- name: Remove old releases  # except the one that rollback.yml needs
  ansible.builtin.shell:
    cmd: |
      {{ cluster_folder_functions }}
      set -o pipefail
      ls -1t --time=ctime -d {{ release_root }}/tinysns/* |
      while read -r release; do
        if [ "$release" != {{ release_path }} ] && is_marked release "$release"; then echo "$release"; fi
      done | tail -n +{{ release_keep }} |
      while read -r release; do
        grep -qsF "$release/" {{ tinysns_config }}/{previous,earlier}.tar || remove_folder release "$release" || exit
      done
    executable: /bin/bash
  register: release_prune
  changed_when: release_prune.stdout != ''
  when: ([release_built.id] + cluster_seen.releases) | unique | length > release_keep | int
