- name: Read the release and the files of each process
  tinysns.cluster.ask:
    command: "{{ tinysns_python }} -I - compare {{ cluster_units }}"
    input: "{{ cluster_outdated_program }}"
  register: cluster_compared

- name: Require that no process is outdated
  ansible.builtin.assert:
    that: cluster_differences | length == 0
    fail_msg: >-
      {{ inventory_hostname }}: {{ cluster_differences | join('; ') }}. Look for overrides there with
      `systemctl cat {{ cluster_units }}`, and run the same playbook again.
    quiet: true
  vars:
    cluster_differences: "{{ cluster_compared.stdout | regex_findall('outdated: (.*)') }}"
