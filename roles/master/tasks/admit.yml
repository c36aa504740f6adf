# Part of playbooks/replace.yml: adds the new member to the cluster.
- name: Add the member and wait until it votes
  ansible.builtin.command: "/usr/local/bin/sns members --admit {{ cluster_nodes[replace_host] }} --seconds 3600"
  changed_when: true
  run_once: true
  delegate_to: "{{ replace_host }}"  # if its address is new, only its own backup router knows it
