# Sets release_needs_stop, and changes nothing. Processes work together only if their releases are neighbours.
# `release_goes_back` means that the saved release replaces the running one.
- name: Find out whether all processes must stop
  ansible.builtin.set_fact:
    release_needs_stop: >-
      {{ (release_facts | map(attribute='saved_old_release') is any and release_runs_old is not all)
         if release_goes_back | default(false) else release_runs_old is any }}
  run_once: true
  vars:
    release_facts: "{{ ansible_play_hosts | map('extract', hostvars, 'cluster_seen') }}"
    release_runs_old: "{{ release_facts | map(attribute='runs_old_release') }}"

- name: Require all hosts for the stop
  ansible.builtin.assert:
    that: groups['tinysns_hosts'] | difference(groups['taking_part'] + groups['left_out'] | default([])) == []
    fail_msg: "Nothing was changed: a release before 0.3.0 must change on all hosts at once, so leave out --limit."
    quiet: true
  run_once: true
  when: release_needs_stop

- name: Announce the stop
  ansible.builtin.debug:
    msg: >-
      Warning: the service will stop on all hosts, usually for less than a minute. Releases before 0.3.0 cannot run
      beside this one. All data stays.
  run_once: true
  when: release_needs_stop
