# Runs scripts/preflight on the control machine, which prints one sentence for each problem.
- name: Run the preflight checks
  ansible.builtin.command:
    cmd: "{{ ansible_playbook_python | quote }} -m preflight {{ cluster_purpose | default('deploy') }}"
    chdir: "{{ role_path | realpath }}/../../scripts"
    stdin: "{{ lookup('ansible.builtin.template', 'facts.j2') }}"
  changed_when: false
  check_mode: false
  register: cluster_check
  run_once: true
  delegate_to: localhost
  become: false
  vars:
    ansible_become: false
    ansible_connection: local

- name: Require that all checks pass
  ansible.builtin.assert:
    that: cluster_check.stdout == ""
    fail_msg: "{{ cluster_check.stdout }}"
    quiet: true
  run_once: true
