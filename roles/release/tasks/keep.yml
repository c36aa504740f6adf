# Saves the current files for a rollback. After an interrupted upgrade, the files that it saved stay.
- name: Save the files of the running release
  ansible.builtin.shell:
    cmd: |
      set -e
      tar --create --absolute-names --file previous.tar.new \
        "$PWD"/*.toml /usr/local/bin/sns /etc/systemd/system/tinysns-*.service
      mv previous.tar.new previous.tar
      touch upgrading
    chdir: "{{ tinysns_config }}"
    creates: "{{ tinysns_config }}/upgrading"
