# Part of playbooks/replace.yml: creates the data of a new member on an empty host.
- name: The master has a log without members, in which it waits
  ansible.builtin.raw: "{{ master_found }} --join {{ master_cluster_id }} {{ tinysns_config }}/master.toml"
  changed_when: true
