# Checks the hosts, and changes nothing there. One task reports all problems of all hosts.
- name: Check root access
  tinysns.cluster.check_root: {}
  register: cluster_root
  ignore_unreachable: true
  any_errors_fatal: false  # a later task reports unreachable hosts
  failed_when: false  # a failure here would only drop this host

- name: Record whether the playbook may go on without a host
  ansible.builtin.set_fact:
    cluster_may_be_absent: >-
      {{ skip_unreachable | default(false) | bool or inventory_hostname not in groups['router'] + groups['masters'] }}
  when: cluster_root is unreachable

- name: Inspect the hosts
  ansible.builtin.import_tasks: inspect.yml
  vars:
    cluster_checks_ports: true
  when: cluster_root is not unreachable and cluster_root.msg is not defined

- name: Group the hosts by reachability
  ansible.builtin.group_by:
    key: "{{ 'left_out' if cluster_root is unreachable else 'taking_part' }}"
  changed_when: false

- name: Find the CA
  ansible.builtin.import_role:
    name: tinysns.cluster.pki
    tasks_from: preflight.yml

- name: Check that the hosts can run the service
  ansible.builtin.import_tasks: check.yml
  vars:
    cluster_purpose: "{{ 'deploy' if members_may_change | default(false) else 'maintain' }}"

- name: Plan the members
  ansible.builtin.import_role:
    name: tinysns.cluster.members
    rolespec_validate: false

- name: Record the node ids and the addresses
  ansible.builtin.set_fact:
    cluster_members: "{{ members_plan.members }}"
    cluster_layout: >-
      {{ members_plan.members | tinysns.cluster.layout(hostvars, groups['router'][0], cluster_member_ports) }}
  run_once: true
