# Checks the hosts, and changes nothing there. One shell command collects everything, and needs no Python on the host.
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

- name: Require that every host is reachable
  ansible.builtin.assert:
    that: cluster_root is not unreachable or skip_unreachable | default(false) | bool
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
  ansible.builtin.raw: "{{ lookup('ansible.builtin.template', 'look.sh.j2') }}"
  register: cluster_probe
  changed_when: false
  check_mode: false
  when: cluster_root is not unreachable

- name: Group the hosts by reachability
  ansible.builtin.group_by:
    key: "{{ 'left_out' if cluster_root is unreachable else 'taking_part' }}"
  changed_when: false

- name: Check that the hosts can run the service
  ansible.builtin.import_tasks: check.yml

- name: Parse the inspection
  ansible.builtin.set_fact:
    cluster_seen: "{{ dict(cluster_probe.stdout_lines | map('trim') | select('search', '=') | map('split', '=', 1)) }}"
  when: cluster_root is not unreachable

# A node id is the master's place in the group at first. A replaced host gets a new, higher id.
- name: Assign the node ids
  ansible.builtin.set_fact:
    cluster_nodes: "{{ cluster_nodes | default({}) | combine({item: cluster_id}) }}"
  vars:
    cluster_id: "{{ cluster_ids | default([cluster_rank], true) | map('int') | max }}"
    cluster_ids: "{{ cluster_lists | regex_findall('(?:^|,)' ~ (item | regex_escape) ~ '=([0-9]+)') }}"
    cluster_rank: "{{ groups['masters'].index(item) + 1 }}"
  loop: "{{ groups['masters'] }}"
  run_once: true
