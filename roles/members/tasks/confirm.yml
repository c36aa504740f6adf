# Fails unless the data on this host may be deleted. Run it just before each deletion of the plan.
- name: Ask the leader whether the host is a member
  ansible.builtin.command: /usr/local/bin/sns members --json --seconds 60
  environment:  # the routers from before this deploy, because the masters report to those until they restart
    SNS_ROUTERS: "{{ members_client.routers | default([]) | join(',') }}"
    SNS_CA: "{{ members_client.ca | default('') }}"
  register: members_answer
  changed_when: false
  failed_when: false  # the last task reports it
  delegate_to: "{{ members_plan.steps_host }}"
  vars:
    members_client: "{{ hostvars[members_plan.steps_host].cluster_seen.client }}"

- name: Inspect the data
  ansible.builtin.import_role:
    name: tinysns.cluster.cluster
    tasks_from: inspect.yml

- name: Require that the data belongs to no member
  ansible.builtin.assert:
    that: members_problem == ''
    fail_msg: "{{ members_problem }}"
    quiet: true
  when: not ansible_check_mode  # with --check, no member was removed
  vars:
    members_problem: >-
      {{ cluster_seen | tinysns.cluster.deletion_problem(inventory_hostname, members_plan, members_answer) }}
