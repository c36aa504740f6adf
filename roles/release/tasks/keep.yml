# Saves the current files for a rollback. After an interrupted upgrade, the files that it saved stay.
# A run that repeats an upgrade needs the current files only if it fails. It sets those of the earlier release aside,
# and kept.yml puts them back.
- name: Require that a failed upgrade can roll back
  ansible.builtin.assert:
    that: not (cluster_seen.upgrading and cluster_seen.saved_old_release)
    fail_msg: >-
      Nothing was changed, because {{ inventory_hostname }} has an interrupted upgrade from a release older than
      {{ cluster_seen.oldest_neighbour }}, to which this one cannot roll back. Check out
      {{ cluster_seen.oldest_neighbour }} and run its playbooks/upgrade.yml first, or run deploy.yml and
      playbooks/finish_upgrade.yml.
    quiet: true

- name: Save the files of the running release
  ansible.builtin.shell:
    cmd: |
      set -e
      tar --create --absolute-names --file previous.tar.new \
        "$PWD"/*.toml /usr/local/bin/sns /etc/systemd/system/tinysns-*.service
      {% if release_is_repeated %}
      if [ -e previous.tar ] && ! grep -q {{ release_built.id }}/site previous.tar; then mv previous.tar earlier.tar; fi
      {% endif %}
      mv previous.tar.new previous.tar
      touch upgrading
    chdir: "{{ tinysns_config }}"
    creates: "{{ tinysns_config }}/upgrading"
