release_checkout: "{{ role_path | realpath | dirname | dirname }}"
release_needs_setup: "{{ not release_file and (release_checkout ~ '/native') is directory }}"  # a collection lacks it

# Building needs the packages of the set-up. With release_file, scripts/build_release needs only the standard library,
# and copies an archive into Ansible's temporary folder.
release_builder:
  - "{{ release_checkout ~ '/.venv/bin/python' if release_needs_setup else ansible_playbook_python }}"
  - -E
  - "{{ release_checkout }}/scripts/build_release"
release_source: >-
  {{ ['--from=' ~ release_file | tinysns.cluster.local_path,
      '--out=' ~ lookup('tinysns.cluster.temporary_folder')] if release_file else [] }}

# The output of scripts/build_release for this host's Python and machine type.
release_build: >-
  {{ release_builds.results | selectattr('item', 'eq', [cluster_seen.service_python.version, cluster_seen.machine])
     | first }}

# The folders of a release, and a command that prints one checksum for them and the current folder.
release_parts: "{{ 'site' if cluster_seen.service_python.path else 'python site' }}"
release_checksum: >-
  tar --create --file=- --format=gnu --sort=name --mtime=@0 --no-recursion . --recursion {{ release_parts }} | sha256sum
