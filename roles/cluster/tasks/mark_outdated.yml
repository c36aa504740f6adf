# The mark is on the host. If this playbook is interrupted, the next one restarts the remaining processes.
- name: Mark the running processes for a restart
  ansible.builtin.command:
    argv: ["{{ tinysns_python }}", -I, "-", mark, "{{ cluster_units | join(',') }}"]
    stdin: "{{ cluster_outdated_program }}"
  changed_when: true
