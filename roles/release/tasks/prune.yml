- name: Remove old releases
  when: ([release_built.id] + cluster_seen.releases) | unique | length > release_keep | int
  block:
    - name: Choose the old releases  # except the one that rollback.yml needs
      tinysns.cluster.run_script:
        script: |
          ls -1t --time=ctime -d {{ release_root }}/tinysns/* | grep -E '/[0-9a-f]{12,}$' |
          while read -r release; do
            if [ "$release" != {{ release_path }} ] && [ -d "$release/site" ]; then echo "$release"; fi
          done | tail -n +{{ release_keep }} |
          while read -r release; do
            grep -qsF "$release/" {{ tinysns_config }}/previous.tar {{ tinysns_config }}/earlier.tar ||
              echo "release $release"
          done
      register: release_old
      changed_when: false

    - name: Delete them
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: delete.yml
      vars:
        cluster_deleted_folders: "{{ release_old.stdout | default('') | regex_findall('release /\\S+') | join(' ') }}"
