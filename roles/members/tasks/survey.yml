# A part of guard.yml. It asks all members, also those outside --limit. The hosts of the play share the work.
- name: Check root access on all members
  tinysns.cluster.check_root: {}
  loop: "{{ members_shares[inventory_hostname] }}"
  delegate_to: "{{ item }}"
  become: true
  register: members_roots
  failed_when: false
  ignore_unreachable: true
  any_errors_fatal: false  # it would end the playbook, in spite of ignore_unreachable
  vars:
    members_lost: "{{ groups['left_out'] | default([]) + members_intention.hosts | difference(ansible_play_hosts) }}"
    members_to_ask: "{{ groups['slaves'] | reject('in', members_lost) | list }}"
    members_shares: "{{ dict(ansible_play_hosts | zip(members_to_ask | slice(ansible_play_hosts | length))) }}"

- name: Ask the members for their health and their data
  tinysns.cluster.run_script:
    script: |
      echo  # a login message may lack its line break
      {{ hostvars[item].ansible_python_interpreter | quote }} -I - --survey <<'END'
      {{ lookup('ansible.builtin.file', role_path ~ '/../cluster/files/describe_host.py') }}
      END
  loop: "{{ members_roots.results | rejectattr('msg', 'defined') | map(attribute='item') | list }}"
  delegate_to: "{{ item }}"
  become: true
  register: members_surveyed
  changed_when: false
  failed_when: false  # the guard counts a host without an answer as down
  ignore_unreachable: true
  any_errors_fatal: false
  check_mode: false

- name: Judge the change
  ansible.builtin.set_fact:
    members_verdict: "{{ members_intention | tinysns.cluster.verdict(hostvars, groups, members_answers) }}"
  run_once: true
  vars:
    members_answers: "{{ ansible_play_hosts | map('extract', hostvars, ['members_surveyed', 'results']) | flatten }}"

- name: Require a quorum with the right data, and a confirmation of any loss
  ansible.builtin.assert:
    that: members_verdict.refused is not defined
    fail_msg: "{{ members_verdict.refused | default('') }}"
    quiet: true
  run_once: true

- name: Show the confirmed loss
  ansible.builtin.debug:
    msg: "{{ members_verdict.losses }}"
  run_once: true
  when: members_verdict.losses | length > 0

- name: Require another copy of the data to delete
  ansible.builtin.include_tasks: require_source.yml
  when: members_verdict.sources | length > 0
  vars:
    members_sources: "{{ members_verdict.sources }}"
