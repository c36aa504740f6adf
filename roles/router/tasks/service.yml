# Asks the host. A handler would be lost if a deploy was interrupted between a file and its restart.
- name: Compare the router with the installed files
  tinysns.cluster.ask:
    command: "{{ tinysns_python }} -I - compare tinysns-router"
    input: "{{ cluster_outdated_program }}"
  register: router_compared

- name: Enable and start the router  # also reloads a changed unit
  tinysns.cluster.run_units:
    units: [tinysns-router]
    enabled: true
    state: started
  when:
    - router_compared.stdout is search('(?m)^(disabled|stopped)') or router_files.changed | default(false)
    - not (ansible_check_mode and router_files.changed | default(false))  # with --check, the unit may not exist
