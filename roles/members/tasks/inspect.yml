# Inspects a host that remove_hosts names, for the plan. A host that cannot be reached gets no facts.
- name: Check root access
  tinysns.cluster.check_root: {}
  register: members_root
  ignore_unreachable: true
  any_errors_fatal: false  # it would end the playbook, in spite of ignore_unreachable

- name: Inspect the host
  ansible.builtin.import_role:
    name: tinysns.cluster.cluster
    tasks_from: inspect.yml
  when: members_root is not unreachable
