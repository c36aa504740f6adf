# Part of playbooks/replace.yml: creates the data of a new member on an empty host.
- name: Create an empty log for the new member
  ansible.builtin.raw: "{{ master_found }} --join {{ master_cluster_id }} {{ tinysns_config }}/master.toml"
  changed_when: true
