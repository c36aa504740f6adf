release_archive: "{{ release_built.archive }}"

# The output of scripts/build_release for this host's Python and machine type.
release_build: >-
  {{ release_builds.results | selectattr('item', 'eq', [cluster_seen.python, cluster_seen.machine]) | first }}
