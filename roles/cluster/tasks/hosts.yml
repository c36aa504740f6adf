# Checks the hosts, and changes nothing there. One shell command collects everything, and needs no Python on the host.
- name: Inspect the hosts
  ansible.builtin.raw: "{{ lookup('ansible.builtin.template', 'look.sh.j2') }}"
  register: cluster_probe
  changed_when: false
  check_mode: false
  failed_when: false
  ignore_unreachable: true
  any_errors_fatal: false  # the next task reports unreachable hosts

- name: Require that every host is reachable
  ansible.builtin.assert:
    that: cluster_probe is not unreachable or skip_unreachable | default(false) | bool
    fail_msg: >-
      {{ inventory_hostname }} ({{ ansible_host | default(inventory_hostname) }}) cannot be reached over SSH:
      {{ cluster_probe.msg | default('') | split | join(' ') }}.
      {{ 'Is it off? `' ~ power_on ~ '` boots it.' if power_on is defined else cluster_try_ssh }}
      (-e skip_unreachable=true deploys to the others meanwhile.)
    quiet: true
  vars:
    cluster_try_ssh: >-
      Try `ssh {{ ansible_host | default(inventory_hostname) }}`, which must let you in without a question.

- name: Require that the inspection succeeded
  ansible.builtin.assert:
    that: cluster_probe is unreachable or cluster_probe.rc | default(1) == 0
    fail_msg: >-
      {{ inventory_hostname }}: cannot become root: install sudo, and give its password with -K if it wants one
      ({{ cluster_probe.msg | default('') }} {{ cluster_probe.stderr | default('') | trim }}).
    quiet: true

- name: Group the hosts by reachability
  ansible.builtin.group_by:
    key: "{{ 'left_out' if cluster_probe is unreachable else 'taking_part' }}"
  changed_when: false

- name: Check that the hosts can run the service
  ansible.builtin.import_tasks: check.yml

- name: Parse the inspection
  ansible.builtin.set_fact:
    cluster_seen: "{{ dict(cluster_probe.stdout_lines | map('trim') | select('search', '=') | map('split', '=', 1)) }}"
  when: cluster_probe is not unreachable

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

- name: People learn what they may miss
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }} has no sqlite3, with which people look into the state there: install it, or let this
      playbook do it (base_packages: [sqlite3] in the inventory).
  when: cluster_probe is not unreachable and not cluster_seen.sqlite3 and 'sqlite3' not in base_packages | default([])
