# Fails if a host has a release that the playbooks cannot operate. It is for playbooks that do not run preflight.yml.
- name: Inspect the releases
  tinysns.cluster.run_script:
    script: |
      echo  # a login message may lack its line break
      {{ tinysns_python | default('/usr/bin/python3', true) | quote }} -I - <<'END'
      {{ lookup('ansible.builtin.file', 'describe_host.py') }}
      END
  register: cluster_releases
  changed_when: false
  failed_when: false  # a broken host must not block the others
  ignore_unreachable: true
  check_mode: false
  when: not cluster_is_unreachable | default(false)  # saves a second timeout

- name: Require a release that the playbooks can operate
  ansible.builtin.assert:
    that: cluster_problems == []
    fail_msg: "{{ cluster_problems | join('\n') }}"
    quiet: true
  run_once: true
  vars:
    cluster_problems: "{{ hostvars | tinysns.cluster.problems(groups, 'release') }}"
