# Asks the host. A handler would be lost if a deploy was interrupted between a file and its restart.
- name: Compare the slave and its master with the installed files
  ansible.builtin.command:
    argv: ["{{ tinysns_python }}", -I, "-", compare, tinysns-slave, "{{ cluster_planned | to_json }}"]
    stdin: "{{ cluster_outdated_program }}"
  register: slave_compared
  changed_when: false
  check_mode: false
  when: cluster_seen.runs or 'tinysns-slave' in cluster_seen.units
