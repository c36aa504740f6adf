# The last tasks of check_invocation.yml.
- name: Check and complete the inventory
  when: not invocation_is_left_out
  vars:
    root: "{{ playbook_dir | realpath | dirname | dirname }}"
    source: "{{ ansible_inventory_sources | select('in', hostvars[invocation_hosts[0]].inventory_file) | first }}"
    # The folder for the CA, backups and logs. An installed collection has no galaxy.yml, and an update replaces it.
    invocation_home: "{{ root if (root ~ '/galaxy.yml') is file else source | dirname }}"
  block:
    - name: Evaluate the settings
      tinysns.cluster.evaluate_settings:
        hosts: "{{ invocation_hosts }}"
        cluster_home: "{{ invocation_home }}"
        playbook: "{{ invocation_playbook | default('') }}"
      run_once: true

    - name: Complete the inventory
      ansible.builtin.add_host:
        name: "{{ item }}"
        groups: >-
          {{ (['tinysns_hosts'] if item in invocation_hosts else ['tinysns_removed'])
             + (['slaves'] if item in groups.get('readers', []) else []) }}
        service_ip: "{{ hostvars[item].service_ip | default(hostvars[item].ansible_host | default(item), true) }}"
        ansible_python_interpreter: >-
          {{ hostvars[item].ansible_python_interpreter
             | default(hostvars[item].tinysns_python | default('/usr/bin/python3', true)) }}
        cluster_home: "{{ invocation_home }}"
      loop: "{{ (invocation_hosts + hostvars | tinysns.cluster.removed_hosts(groups)) | unique }}"
      changed_when: false
      when: item not in groups.get('tinysns_hosts', []) + groups.get('tinysns_removed', [])
