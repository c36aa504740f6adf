# Inspects a host that remove_hosts names, for the plan. Without SSH or root access, it gets no facts.
- name: Check root access
  tinysns.cluster.check_root: {}
  register: members_root
  ignore_unreachable: true
  any_errors_fatal: false  # it would end the playbook, in spite of ignore_unreachable
  failed_when: false  # a broken host must still leave the members

- name: Report a host without root access
  ansible.builtin.debug:
    msg: "Warning: {{ inventory_hostname }}: {{ members_root.msg }}"
  when: members_root is not unreachable and members_root.msg is defined

- name: Inspect the host
  ansible.builtin.import_role:
    name: tinysns.cluster.cluster
    tasks_from: inspect.yml
  when: members_root is not unreachable and members_root.msg is not defined
