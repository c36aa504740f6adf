# Part of playbooks/replace.yml: removes a member that has lost its data. All other masters must serve.
- name: List the members
  ansible.builtin.command: /usr/local/bin/sns members --json
  changed_when: false
  register: master_members
  failed_when: false
  run_once: true
  delegate_to: "{{ master_witness }}"

- name: Require a quorum
  ansible.builtin.assert:
    that: master_members.rc == 0
    fail_msg: >-
      {{ replace_host }} was not replaced, because that needs a quorum of masters: start the other masters
      first. If they are lost for good, see docs/backups.md. ({{ master_members.stderr }})
    quiet: true
  run_once: true

- name: Require that all other masters serve
  ansible.builtin.assert:
    that: master_others_down | length == 0
    fail_msg: >-
      {{ replace_host }} was not replaced, because {{ master_others_down | join(', ') }} does not serve either.
      The cluster could lose its quorum: repair that host first.
    quiet: true
  run_once: true

- name: Require that the data of the host is lost
  ansible.builtin.assert:
    that: master_is_lost or master_is_unfinished
    fail_msg: >-
      {{ replace_host }} was not replaced, because it has its data and is a member. If its journal reports that the data
      cannot be used, add -e replace_discard=yes to delete it.
    quiet: true
  run_once: true

- name: Record the cluster id
  ansible.builtin.set_fact:
    master_cluster_id: "{{ master_group.cluster_id }}"

- name: Choose an unused node id
  ansible.builtin.import_role:
    name: tinysns.cluster.cluster
    tasks_from: renumber.yml
  vars:
    cluster_node: "{{ master_new_node if master_is_lost else master_node }}"

- name: Stop the old member
  ansible.builtin.shell: "! systemctl cat tinysns-slave >/dev/null 2>&1 || systemctl stop tinysns-slave"
  changed_when: true
  run_once: true
  delegate_to: "{{ replace_host }}"
  when: master_is_lost

- name: Delete the data of the old member  # not delegated, because tinysns_data can differ between hosts
  ansible.builtin.shell:
    cmd: |
      {{ cluster_folder_functions }}
      remove_folder data {{ tinysns_data }}
  register: master_removed
  changed_when: master_removed.stdout != ''
  when: inventory_hostname == replace_host and master_is_lost

- name: Remove the old member from the cluster
  ansible.builtin.command: "/usr/local/bin/sns members --dismiss {{ item }}"
  loop: "{{ (master_group.voters + master_group.learners) | difference(cluster_nodes.values() | map('int')) }}"
  changed_when: true
  run_once: true
  delegate_to: "{{ master_witness }}"
