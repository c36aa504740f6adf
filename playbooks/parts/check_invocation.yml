# Refuses a run that would do nothing or fail halfway, and puts all hosts of the cluster into the group `tinysns_hosts`.
# Other hosts that remove_hosts names get the group `tinysns_removed`.
# If another playbook imports ours, --tags and --limit may select only its plays. The groups then stay empty, and all
# our plays are skipped. It connects to no host. A part of every playbook that you run.
#
# A playbook requires only the settings that it reads, so that a mistake in another one cannot block it in an incident.
# It lists them in `invocation_uses`. preflight.yml sets `invocation_is_preflight`, which requires all of the roles'.
- name: Check how Ansible was started
  # With --limit and no inventory, not even localhost matches, and no task could report the problem.
  hosts: "{{ 'localhost:all' if groups['all'] or ansible_limit is not defined else undef(invocation_no_cluster) }}"
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  strategy: linear
  vars:
    invocation_no_cluster: >-
      There is no cluster in this inventory: give yours with -i (see inventory/four-hosts.example.yml).
      Ansible reads ansible.cfg only in the current folder, and only if that folder is not world-writable.
    invocation_hosts: >-
      {{ (groups.get('router', []) + groups.get('masters', []) + groups.get('readers', [])) | unique }}
    invocation_lab: >-
      {{ hostvars[invocation_hosts[0]].lab_state if 'lab_prefix' in hostvars[invocation_hosts[0]] else '' }}
    invocation_strategy: "{{ lookup('ansible.builtin.config', 'DEFAULT_STRATEGY') }}"
    invocation_is_imported: "{{ query('tinysns.cluster.importers') | length > 0 }}"
    invocation_is_left_out: >-
      {{ ansible_limit is defined and not ansible_play_hosts_all | intersect(invocation_hosts) }}
    invocation_problem: >-
      {% if invocation_is_left_out and invocation_is_imported -%}
      {%- elif not groups.get('router') and not groups.get('masters') -%}
      {{ invocation_no_cluster }}
      {%- elif invocation_lab and (invocation_lab ~ '/ssh_config') is not exists -%}
      There are no hosts yet. For your own, copy inventory/four-hosts.example.yml to inventory/mine.yml, edit it,
      and add `-i inventory/mine.yml`. For four hosts on this machine, run `sudo make lab`.
      {%- elif invocation_is_left_out -%}
      --limit {{ ansible_limit }} selects no host of the cluster: name one of its hosts, or leave it out.
      {%- elif invocation_strategy is search('free|host_pinned') -%}
      The strategy is {{ invocation_strategy }}, and hosts must take each step together: set ANSIBLE_STRATEGY=linear.
      {%- endif %}
  tasks:
    - name: Check the inventory and the strategy
      ansible.builtin.assert:
        that: not invocation_problem
        fail_msg: "{{ invocation_problem | default('ok', true) }}"
        quiet: true
      register: invocation_checked
      run_once: true

    - name: Refuse tags that skip all tasks
      ansible.builtin.fail:
        msg: "These playbooks have no tags, so nothing would run: leave out --tags and --skip-tags."
      when: invocation_checked is not defined and not invocation_is_imported
      run_once: true
      tags: always

    - name: Complete the inventory  # the lookup checks the version of Ansible, and finds the collection
      ansible.builtin.import_tasks: "{{ lookup('tinysns_collection', 'tasks/complete_inventory.yml') }}"

- name: Check the variables of this playbook
  hosts: tinysns_hosts
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  tasks:
    - name: Evaluate the settings
      tinysns.cluster.evaluate_settings:
        uses: "{{ invocation_uses | default([]) }}"
        is_preflight: "{{ invocation_is_preflight is defined }}"
      register: invocation_evaluated
      when: invocation_uses is defined or invocation_is_preflight is defined

    - name: Warn about ignored settings, misspelled names and misplaced files
      ansible.builtin.debug:
        msg: "Warning: {{ item }}"
      loop: >-
        {{ query('tinysns.cluster.importers') | map(attribute='warnings') | flatten
           + hostvars | tinysns.cluster.warnings(groups, query('ansible.builtin.varnames', '.'))
           + ansible_play_hosts | map('extract', hostvars, 'invocation_evaluated') | map(attribute='notes', default=[])
             | flatten | unique }}
      loop_control:
        label: "{{ item.split() | first }}"
      run_once: true

    - name: Require valid variables
      ansible.builtin.assert:
        that: invocation_problems == []
        fail_msg: "{{ invocation_problems | join('\n') }}"
        quiet: true
      run_once: true
      vars:
        invocation_problems: "{{ hostvars | tinysns.cluster.problems(groups, 'invocation') }}"

    - name: Set the Python of the hosts, and fill in an empty service_ip
      ansible.builtin.add_host:
        name: "{{ item }}"
        ansible_python_interpreter: >-
          {{ hostvars[item].ansible_python_interpreter
             | default(hostvars[item].tinysns_python | default('/usr/bin/python3', true)) }}
        service_ip: >-
          {{ hostvars[item].service_ip or hostvars[item].ansible_host | default(item)
             if invocation_is_preflight is defined else omit }}
      loop: "{{ groups['tinysns_hosts'] + groups.get('tinysns_removed', []) }}"
      changed_when: false
