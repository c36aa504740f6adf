# Part of playbooks/replace.yml: removes a member that has lost its data. All other masters must serve.
- name: The members are known
  ask:
    command: /usr/local/bin/sns members --json
  register: master_members
  failed_when: false
  run_once: true
  delegate_to: "{{ master_witness }}"

- name: A quorum lives
  ansible.builtin.assert:
    that: master_members.rc == 0
    fail_msg: >-
      {{ replace_host }} was not replaced, because only a quorum of the masters can do that: bring the others back
      first. If they are gone for good, see the end of docs/operations.md. ({{ master_members.stderr }})
    quiet: true
  run_once: true

- name: No other master is away
  ansible.builtin.assert:
    that: master_others_down | length == 0
    fail_msg: >-
      {{ replace_host }} was not replaced, because {{ master_others_down | join(', ') }} does not serve either, and both
      away could cost the quorum: mend that one first.
    quiet: true
  run_once: true

- name: Its data is lost
  ansible.builtin.assert:
    that: master_is_lost or master_is_unfinished
    fail_msg: >-
      {{ replace_host }} was not replaced, because it has its data and is a member. If its journal says that this data
      cannot be used, -e replace_discard=yes throws it away.
    quiet: true
  run_once: true

- name: The cluster is known
  ansible.builtin.set_fact:
    master_cluster_id: "{{ master_group.cluster_id }}"

- name: It gets a node id that was never used
  ansible.builtin.import_role:
    name: cluster
    tasks_from: renumber.yml
  vars:
    cluster_node: "{{ master_new_node if master_is_lost else master_node }}"

- name: What is left of the old one does not run
  ansible.builtin.shell: "! systemctl cat tinysns-slave >/dev/null 2>&1 || systemctl stop tinysns-slave"
  changed_when: true
  run_once: true
  delegate_to: "{{ replace_host }}"
  when: master_is_lost

- name: Its data is gone
  ansible.builtin.file:
    path: "{{ tinysns_data }}"
    state: absent
  run_once: true
  delegate_to: "{{ replace_host }}"
  when: master_is_lost

- name: It is no member any more
  ansible.builtin.command: "/usr/local/bin/sns members --dismiss {{ item }}"
  loop: "{{ (master_group.voters + master_group.learners) | difference(cluster_nodes.values() | map('int')) }}"
  changed_when: true
  run_once: true
  delegate_to: "{{ master_witness }}"
