# Asks the host. A handler would be lost if a deploy was interrupted between a file and its restart.
- name: Compare the router with the installed files
  ansible.builtin.command:
    argv: ["{{ tinysns_python }}", -I, "-", compare, tinysns-router, "{{ cluster_planned | to_json }}"]
    stdin: "{{ cluster_outdated_program }}"
  register: router_compared
  changed_when: false
  check_mode: false
  when: "'tinysns-router' in cluster_seen.units"

- name: Start the router, unless the slave still has its ports
  ansible.builtin.import_tasks: start.yml
  when:
    - router_compared is skipped or router_compared.stdout is search('(?m)^(disabled|stopped)')
      or router_written.changed | default(false)
    - not cluster_seen.has_backup_router
