# Part of playbooks/destroy.yml. It checks the folders of all hosts before it changes one.
- name: Inspect the folders
  ansible.builtin.raw: "{{ lookup('ansible.builtin.template', 'folders.sh.j2') }}"
  register: cluster_probe
  changed_when: false
  check_mode: false

- name: Check that the folders belong to the service
  ansible.builtin.import_tasks: check.yml
  vars:
    cluster_purpose: destroy

- name: List the installed units
  tinysns.cluster.ask:
    command: cd /etc/systemd/system && ls -d tinysns-*.service
  register: cluster_installed
  failed_when: false  # there may be none

- name: Stop and disable the units
  tinysns.cluster.run_units:
    units: "{{ cluster_installed.stdout_lines }}"
    state: stopped
    enabled: false
  when: cluster_installed.stdout != ''

# Before the data: to preflight, a unit without data means a disk that is not mounted.
- name: Remove the units and the commands
  tinysns.cluster.put_files:
    files:
      - {path: /etc/systemd/system/tinysns-slave.service, gone: true}
      - {path: /etc/systemd/system/tinysns-router.service, gone: true}
      - {path: /run/tinysns-restart, gone: true}
      - {path: /etc/update-motd.d/50-tinysns, gone: true}
      - {path: /usr/local/bin/sns, gone: true}
      - {path: /usr/local/bin/sns-sql, gone: true}
      - {path: /usr/local/share/bash-completion/completions/sns, gone: true}

- name: Reload systemd
  tinysns.cluster.run_units: {}
  when: cluster_installed.stdout != ''

- name: Remove the data, the settings and the releases
  ansible.builtin.shell:
    cmd: |
      {{ cluster_folder_functions }}
      set -e
      remove_folder runtime /run/{{ tinysns_runtime }}
      remove_folder data {{ tinysns_data }}
      remove_folder config {{ tinysns_config }}
      for release in {{ release_root }}/tinysns/*; do
        if is_marked release "$release"; then remove_folder release "$release"; fi
      done
      remove_folder empty {{ release_root }}/tinysns
  register: cluster_removed
  changed_when: cluster_removed.stdout != ''
