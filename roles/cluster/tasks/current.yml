- name: Read the release and the files of each process
  ansible.builtin.command:
    argv: ["{{ tinysns_python }}", -I, "-", compare, "{{ cluster_units | join(',') }}"]
    stdin: "{{ cluster_outdated_program }}"
  register: cluster_compared
  changed_when: false
  ignore_unreachable: "{{ inventory_hostname in groups['readers'] | default([]) }}"

- name: Require that no process is outdated
  ansible.builtin.assert:
    that: cluster_differences | length == 0
    fail_msg: >-
      {{ inventory_hostname }}: {{ cluster_differences | join('; ') }}. Look for overrides there with
      `systemctl cat {{ cluster_units | join(' ') }}`, and run the same playbook again.
    quiet: true
  vars:
    cluster_differences: "{{ cluster_compared.stdout | default('') | regex_findall('outdated: (.*)') }}"
