# Restores the files that keep.yml has saved. refresh.yml then restarts the processes that have loaded other ones.
# The members must be unchanged: a master does not start with an old node id or at an old address.
- name: Look for a compatible previous release
  tinysns.cluster.ask:
    command: |
      cd {{ tinysns_config }} || exit
      members() { sed -n 's/^ *{ name = \(.*\), slave = .*/\1/p' | sort -u; }
      site=$(grep -aom 1 'PYTHONPATH=[^ ]*' previous.tar) &&
      grep -x 'SCHEMA_VERSION = {{ cluster_seen.schema or '[0-9]*' }}' "${site#*=}/tinysns/storage/schema.py" &&
      [ "$(tar --extract --to-stdout --file previous.tar | members)" = "$(cat ./*.toml | members)" ]
  register: release_previous
  failed_when: false

- name: Require a compatible previous release
  ansible.builtin.assert:
    that: release_previous.rc == 0
    fail_msg: >-
      {{ inventory_hostname }} has nothing to go back to, and nothing was changed. Either
      {{ tinysns_config }}/previous.tar is missing, its release is incompatible with the running one, or a host was
      replaced or has moved since. To install an older release, check it out and run playbooks/upgrade.yml there.
    quiet: true

- name: Restore the saved files
  ansible.builtin.shell:
    cmd: cd {{ tinysns_config }} && tar --extract --absolute-names --file previous.tar
  changed_when: true
