# A node id is the master's place in the inventory at first. A replaced host gets a new, higher id.
- name: Assign the node ids
  ansible.builtin.set_fact:
    cluster_members: >-
      {{ cluster_members | default({}) | combine({item: {'node': cluster_id, 'votes': item in groups['masters']}}) }}
    members_plan:
      voters: "{{ groups['masters'] }}"
      founding: "{{ cluster_states | reject('eq', 'founded') | length > 0 and replace_host is not defined }}"
  vars:
    cluster_states: "{{ cluster_seen_by | selectattr('inventory_hostname', 'in', groups['slaves']) | map(attribute='cluster_seen.founded') }}"
    cluster_id: "{{ (cluster_ids + [hostvars[item].cluster_seen.node | default(0, true), groups['slaves'].index(item) + 1]) | max }}"
    cluster_ids: "{{ cluster_seen_by | map(attribute='cluster_seen.members') | selectattr(item, 'defined') | map(attribute=item) | map(attribute='node') }}"
  loop: "{{ groups['slaves'] }}"
  run_once: true
