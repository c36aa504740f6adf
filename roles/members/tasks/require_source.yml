# A part of guard.yml. Fails unless one of `members_sources`, which stay, can supply a valid snapshot.
- name: Announce the check of the remaining data
  ansible.builtin.debug:
    msg: >-
      Before any data is deleted, one of {{ members_sources | map(attribute='host') | join(', ') }} must pass the
      integrity check, which reads its whole database.
  run_once: true

- name: Check the databases of the remaining members, until one is valid
  tinysns.cluster.run_script:
    # The installed unit has the user, the Python and the folders. The inventory may already name others.
    script: |
      echo  # a login message may lack its line break
      cd / && PATH=$PATH:/usr/sbin:/sbin
      unit() { sed -n "s/^$1/\1/p" /etc/systemd/system/tinysns-slave.service; }
      config=$(dirname "$(unit 'ExecStart=.* \(.*\)')")
      runuser -u "$(unit 'User=\(.*\)')" -- env PYTHONPATH="$(unit 'Environment=PYTHONPATH=\([^ ]*\).*')" \
        "$(unit 'ExecStart=\([^ ]*\).*')" -B -c {{ lookup('ansible.builtin.file', 'check_source.py') | quote }} \
        "$config/master.toml" {{ '--serves' if item.serves else '' }} {{ '--needs-room' if item.needs_room else '' }} \
        {{ '--only-voter' if item.is_only_voter else '' }}
  loop: "{{ members_sources }}"
  loop_control:
    index_var: members_turn
    label: "{{ item.host }}"
  register: members_checked
  # In a loop, members_checked is the result for the host before, also for a skipped one. Ansible 2.14 registers none
  # for an unreachable host.
  when:
    - inventory_hostname == ansible_play_hosts | first  # with run_once, an unreachable host would end the playbook
    - >-
      members_turn == 0 or members_checked is not defined
      or (members_checked is not skipped and [members_checked] | tinysns.cluster.source_problem != '')
  changed_when: false
  failed_when: false  # the next task reports it
  ignore_unreachable: true
  any_errors_fatal: false  # it would end the playbook, in spite of ignore_unreachable
  check_mode: false
  delegate_to: "{{ item.host }}"

- name: Require a member with valid data
  ansible.builtin.assert:
    that: members_problem == ''
    fail_msg: "{{ members_problem }}"
    quiet: true
  run_once: true
  vars:
    members_problem: >-
      {{ hostvars[ansible_play_hosts | first].members_checked.results | tinysns.cluster.source_problem }}
