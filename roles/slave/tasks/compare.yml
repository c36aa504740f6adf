# Asks the host. A handler would be lost if a deploy was interrupted between a file and its restart.
- name: Compare the slave and its master with the installed files
  tinysns.cluster.ask:
    command: "{{ tinysns_python }} -I - compare tinysns-slave"
    input: "{{ cluster_outdated_program }}"
  register: slave_compared
