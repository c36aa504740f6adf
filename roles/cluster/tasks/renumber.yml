# Part of playbooks/replace.yml: gives the replaced host the node id `cluster_node`.
- name: Record the new node id
  ansible.builtin.set_fact:
    cluster_nodes: "{{ cluster_nodes | combine({replace_host: cluster_node}) }}"
