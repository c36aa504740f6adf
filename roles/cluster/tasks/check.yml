# Runs the checks in plugins/plugin_utils/preflight, with all that is known so far: settings, facts and the CA folder.
- name: Require that all preflight checks pass
  ansible.builtin.assert:
    that: cluster_problems == []
    fail_msg: "{{ cluster_problems | join('\n') }}"
    quiet: true
  run_once: true
  vars:
    cluster_problems: >-
      {{ hostvars | tinysns.cluster.problems(groups, cluster_purpose | default('deploy'), pki_ca.path | default('')) }}
