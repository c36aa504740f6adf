# Makes the plan, and changes nothing. plugins/plugin_utils/members describes it. Sets members_plan.
- name: Ask the leader for the members
  ansible.builtin.command: /usr/local/bin/sns members --json --seconds 20
  register: members_answer
  changed_when: false
  failed_when: false  # a deploy must also work on a cluster that is down
  check_mode: false
  run_once: true
  delegate_to: "{{ members_host_to_ask or inventory_hostname }}"
  when: members_host_to_ask != ''
  vars:
    members_host_to_ask: "{{ hostvars | tinysns.cluster.host_to_ask(groups, members_may_change | default(false)) }}"

- name: Plan the changes of members
  ansible.builtin.set_fact:
    members_plan: >-
      {{ hostvars | tinysns.cluster.plan_members(groups, members_may_change | default(false), members_answer) }}
  run_once: true

- name: Require a safe and confirmed plan
  ansible.builtin.assert:
    that: members_plan.refused is not defined
    fail_msg: "{{ members_plan.refused | default('') }}"
    quiet: true
  run_once: true

- name: Show the plan
  ansible.builtin.debug:
    msg: "{{ members_plan.sentences }}"
  run_once: true
  when: members_plan.sentences | length > 0
