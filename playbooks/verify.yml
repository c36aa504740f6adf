# Checks that one master leads, all masters serve, and slaves and routers answer. If not, it shows the journals.
- name: Check how Ansible was started
  ansible.builtin.import_playbook: parts/check_invocation.yml

- name: Verify the service
  hosts: router:masters
  gather_facts: false
  any_errors_fatal: true
  become: true
  vars:
    verify_seconds: 60
    # Masters that are unreachable, left out by --limit, or lost in an earlier play.
    verify_absent: "{{ groups['left_out'] | default([]) + groups['masters'] | difference(ansible_play_hosts) }}"
    verify_asker: "{{ ansible_play_hosts | reject('in', verify_absent) | first }}"
    verify_backup_routers: "{{ groups['slaves'] | difference(groups['router']) }}"
    verify_found: "{{ (verify_status.stdout if verify_status.stdout is match('{') else '{}') | from_json }}"
    verify_serving: "{{ verify_found.masters | default([]) | selectattr('serving') | map(attribute='name') }}"
    verify_all_healthy: >-
      {{ verify_status.rc == 0 and verify_serving | length == groups['masters'] | length
         and verify_found.backup_routers | length == verify_backup_routers | length }}
    verify_rest_healthy: >-
      {{ verify_absent | length > 0 and verify_found.leader | default('', true) != ''
         and groups['masters'] | difference(verify_serving + verify_absent) | length == 0 }}
    verify_missing: "{{ verify_status.stderr is search('/usr/local/bin/sns: not found') }}"  # not deployed
    verify_error: >-
      The service did not become healthy within {{ verify_seconds }} s; the journals of its hosts are above. If it
      was stopped, playbooks/start.yml starts it. {{ verify_status.stderr }}
  tasks:
    - name: Check root access
      tinysns.cluster.check_root: {}
      when: inventory_hostname == verify_asker and cluster_root is not defined  # preflight.yml has checked it

    - name: Wait for a healthy cluster, or show the journals
      # With --check, the service may not be installed. The status of one host is enough.
      when: not ansible_check_mode and inventory_hostname == verify_asker
      block:
        - name: Wait until all processes are healthy
          tinysns.cluster.ask:
            command: /usr/local/bin/sns status --json
          register: verify_status
          failed_when: not (verify_all_healthy or verify_rest_healthy)
          until: verify_status is not failed or verify_missing
          retries: "{{ verify_seconds }}"
          delay: 1

        - name: Show the leader
          ansible.builtin.debug:
            msg: "{{ verify_found.leader }} leads, and {{ verify_serving | join(', ') }} serve"
      rescue:
        - name: Read the journals
          tinysns.cluster.ask:
            command: journalctl --unit=tinysns-* --lines=25 --no-pager --output=short
          loop: "{{ (groups['router'] + groups['masters']) | unique }}"
          delegate_to: "{{ item }}"
          register: verify_journals
          failed_when: false  # otherwise, a host without a journal would end the play without a message
          ignore_unreachable: true
          any_errors_fatal: false
          when: not verify_missing

        - name: Show the journals
          ansible.builtin.debug:
            msg: "{{ item.stdout_lines | default(['does not answer']) }}"
          loop: "{{ verify_journals.results }}"
          loop_control:
            label: "{{ item.item }}"
          when: not verify_missing

        - name: Report the unhealthy service
          ansible.builtin.fail:
            msg: >-
              {{ 'Nothing is deployed there yet: run ansible-playbook deploy.yml' if verify_missing else verify_error }}
