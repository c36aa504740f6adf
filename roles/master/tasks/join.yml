# The new member has no vote, and receives no data, until a later play adds it to the cluster.
- name: Create an empty log for the new member
  ansible.builtin.raw: "{{ master_found }} --join {{ members_plan.cluster }} {{ tinysns_config }}/master.toml"
  changed_when: true
