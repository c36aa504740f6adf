# Checks the hosts, and changes nothing there.
- name: Check root access
  tinysns.cluster.check_root: {}
  register: cluster_root
  ignore_unreachable: true
  any_errors_fatal: false  # a later task reports unreachable hosts
  failed_when: false  # a failure here would only drop this host

- name: Require root access on every host
  ansible.builtin.assert:
    that: cluster_root is unreachable or cluster_root.msg is not defined
    fail_msg: "{{ inventory_hostname }}: {{ cluster_root.msg | default('') }}"
    quiet: true

- name: Require that every host is reachable, except readers
  ansible.builtin.assert:
    that: >-
      cluster_root is not unreachable or skip_unreachable | default(false) | bool
      or inventory_hostname not in groups['router'] + groups['masters']
    fail_msg: >-
      {{ inventory_hostname }} ({{ ansible_host | default(inventory_hostname) }}) cannot be reached over SSH:
      {{ cluster_root.msg | default('') | split | join(' ') }}.
      {{ 'Is it off? `' ~ power_on ~ '` boots it.' if power_on is defined else cluster_try_ssh }}
      (-e skip_unreachable=true deploys to the others.)
    quiet: true
  vars:
    cluster_try_ssh: >-
      Try `ssh {{ ansible_host | default(inventory_hostname) }}`, which must log you in without a prompt.

- name: Inspect the hosts
  ansible.builtin.import_tasks: inspect.yml
  vars:
    cluster_probes_ports: true
  when: cluster_root is not unreachable

- name: Group the hosts by reachability
  ansible.builtin.group_by:
    key: "{{ 'left_out' if cluster_root is unreachable else 'taking_part' }}"
  changed_when: false

- name: Check that the hosts can run the service
  ansible.builtin.import_tasks: check.yml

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
