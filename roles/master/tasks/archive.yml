# Part of playbooks/backup.yml: saves the data folder of every master. The folders are consistent only if all masters
# are stopped.
- name: Check whether the master runs  # noqa: command-instead-of-module (the module cannot only read a state)
  ansible.builtin.command: systemctl is-active tinysns-slave
  register: master_unit
  changed_when: false
  failed_when: false

- name: Require that all masters are stopped
  ansible.builtin.assert:
    that:
      - groups['masters'] is subset(ansible_play_hosts)
      - master_unit_states is subset(['inactive', 'failed'])
    fail_msg: >-
      Nothing was backed up: the installed release needs all masters stopped and reachable for a backup. Run
      playbooks/stop.yml, then this playbook without --limit.
    quiet: true
  run_once: true
  vars:
    master_unit_states: "{{ groups['masters'] | map('extract', hostvars, ['master_unit', 'stdout']) }}"

- name: Name the backup
  ansible.builtin.set_fact:
    master_archives: "{{ backup_path }}/{{ now(utc=true, fmt='%Y%m%dT%H%M%SZ') }}"
  run_once: true

- name: Archive and download the data folder
  ansible.builtin.import_tasks: download.yml
  when: inventory_hostname in groups['masters']
  vars:
    master_copy_command: tar --create --gzip --directory {{ tinysns_data | quote }} . --file
    master_copy_mb: $(du --summarize --block-size=1M {{ tinysns_data | quote }}/. | cut -f 1)
    master_copy_dest: "{{ master_archives }}/{{ inventory_hostname }}.tar.gz"

- name: Show the result
  ansible.builtin.debug:
    msg:
      - "folder    {{ master_archives }}, with one archive for each master"
      - "next      deploy.yml upgrades the cluster; CHANGELOG.md describes the way back"
  run_once: true
  when: groups['masters'] is subset(ansible_play_hosts)
