# With release_file, scripts/build_release only copies an archive into Ansible's temporary folder.
release_source: >-
  {{ ['--from=' ~ release_file | expanduser | realpath,
      '--out=' ~ lookup('tinysns.cluster.temporary_folder')] if release_file else [] }}

# The output of scripts/build_release for this host's Python and machine type.
release_build: >-
  {{ release_builds.results | selectattr('item', 'eq', [cluster_seen.python, cluster_seen.machine]) | first }}
