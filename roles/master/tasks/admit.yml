# Part of playbooks/replace.yml: adds the new member to the cluster.
- name: The new member catches up, and votes
  ansible.builtin.command: "/usr/local/bin/sns members --admit {{ cluster_nodes[replace_host] }} --seconds 3600"
  changed_when: true
  run_once: true
  delegate_to: "{{ replace_host }}"  # if its address is new, only its own backup router knows it
