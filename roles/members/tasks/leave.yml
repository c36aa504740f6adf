# Removes the service from a host that remove_hosts names. The plan has made sure that it is no member.
- name: Check root access
  tinysns.cluster.check_root: {}
  register: members_root
  ignore_unreachable: true
  any_errors_fatal: false  # it would end the playbook, in spite of ignore_unreachable

- name: Report a host that cannot be reached
  ansible.builtin.debug:
    msg: "Warning: {{ inventory_hostname }} cannot be reached, and keeps its files. If it returns, repeat this command."
  when: members_root is unreachable

- name: Clean the host
  when: members_root is not unreachable
  vars:
    members_done: "{{ hostvars[groups['taking_part'] | first].members_plan }}"
    # The inventory can also list hosts of other clusters. A member that has lost its disk is known by its name.
    members_is_ours: >-
      {{ 'error' not in cluster_seen and (cluster_seen.cluster == members_done.cluster if cluster_seen.founded
         else inventory_hostname in members_done.before | map(attribute='host')) }}
  block:
    - name: Inspect the host
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: inspect.yml

    - name: Remove the service and its data
      ansible.builtin.include_role:
        name: "tinysns.cluster.{{ 'members' if inventory_hostname in groups['router'] else 'cluster' }}"
        tasks_from: "{{ 'empty.yml' if inventory_hostname in groups['router'] else 'uninstall.yml' }}"
      when: members_is_ours

    - name: Report a host that may belong to another cluster
      ansible.builtin.debug:
        msg: "Warning: {{ inventory_hostname }} has no data of this cluster, and was left alone."
      when: not members_is_ours and cluster_seen.units | default(['unknown']) | length > 0
