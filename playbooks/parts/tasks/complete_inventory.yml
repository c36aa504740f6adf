# The last task of the first play of check_invocation.yml. It adds the two variables that settings may refer to.
- name: Complete the inventory
  ansible.builtin.add_host:
    name: "{{ item }}"
    groups: >-
      {{ (['tinysns_hosts'] if item in invocation_hosts else ['tinysns_removed'])
         + (['slaves'] if item in groups.get('readers', []) else []) }}
    # Not with `default`, which would also replace a value that cannot be evaluated.
    service_ip: "{{ omit if 'service_ip' in hostvars[item] else hostvars[item].ansible_host | default(item) }}"
    # The folder for the CA, backups and logs. An installed collection has no galaxy.yml, and an update replaces it.
    cluster_home: "{{ root if (root ~ '/galaxy.yml') is file else source | dirname }}"
  loop: "{{ (invocation_hosts + (hostvars | tinysns.cluster.removed_hosts(groups) if may_remove else [])) | unique }}"
  changed_when: false
  when:
    - not invocation_is_left_out
    - item not in groups.get('tinysns_hosts', []) + groups.get('tinysns_removed', [])
  vars:
    root: "{{ playbook_dir | realpath | dirname | dirname }}"
    source: "{{ ansible_inventory_sources | select('in', hostvars[invocation_hosts[0]].inventory_file) | first }}"
    may_remove: >-  # the next play reports a remove_hosts that cannot be evaluated
      {{ invocation_is_preflight is defined and groups.get('masters', []) | length > 0
         and hostvars[groups['masters'][0]].remove_hosts is defined }}
