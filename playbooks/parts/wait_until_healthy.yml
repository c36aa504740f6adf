# Waits until one master leads, all masters serve, and slaves and routers answer. If not, it shows the journals.
# A part of verify.yml, and of every playbook that needs or leaves a healthy cluster.
- name: Wait until the service is healthy
  hosts: router:masters
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  vars:
    verify_timeout: "{{ verify_seconds | default(60) | int }}"
    # Masters that are unreachable, left out by --limit, or lost in an earlier play.
    verify_absent: >-
      {{ (groups['router'] + groups['masters']) | intersect(groups['left_out'] | default([]))
         + groups['masters'] | difference(ansible_play_hosts) }}
    verify_asker: "{{ ansible_play_hosts | reject('in', verify_absent) | first | default('') }}"
    verify_found: "{{ verify_status | tinysns.cluster.health(groups['masters']) }}"
    verify_all_healthy: >-
      {{ verify_found.healthy
         and verify_found.backup_routers >= groups['masters'] | difference(groups['router']) | length }}
    verify_rest_healthy: >-
      {{ verify_absent | length > 0 and verify_found.leader != '' and verify_found.down is subset(verify_absent) }}
    verify_missing: "{{ verify_status.stdout == '' and verify_status.stderr == '' }}"  # there is no command sns
    verify_error: >-
      The service did not become healthy within {{ verify_timeout }} s; the journals of its hosts are above. If it
      was stopped, playbooks/start.yml starts it. {{ verify_status.stderr }}
  tasks:
    - name: Check root access
      tinysns.cluster.check_root: {}
      when: inventory_hostname == verify_asker and cluster_root is not defined  # preflight.yml has checked it

    - name: Wait for a healthy cluster, or show the journals
      # With --check, the service may not be installed. The status of one host is enough.
      when: not ansible_check_mode and inventory_hostname == verify_asker
      any_errors_fatal: false  # it would end the playbook before the rescue
      block:
        - name: Wait until all processes are healthy
          ansible.builtin.command: /usr/local/bin/sns status --json
          register: verify_status
          changed_when: false
          failed_when: not (verify_all_healthy or verify_rest_healthy)
          until: verify_missing or (verify_status is not failed and not verify_awaits_readers)
          retries: "{{ verify_timeout }}"
          delay: 1
          vars:
            verify_awaits_readers: >-
              {{ verify_all_healthy and verify_status.rc != 0 and verify_status.attempts < verify_timeout | int // 6 }}

        - name: Show the leader
          ansible.builtin.debug:
            msg: >-
              {{ [verify_found.leader ~ ' leads, and ' ~ verify_found.with_clients | join(', ') ~ ' serve']
                 + verify_found.problems | map('regex_replace', '^', 'Warning: ') }}
      rescue:
        - name: Check root access on all hosts
          tinysns.cluster.check_root: {}
          loop: "{{ (groups['router'] + groups['masters']) | unique }}"
          delegate_to: "{{ item }}"
          register: verify_roots
          failed_when: false
          ignore_unreachable: true
          any_errors_fatal: false
          when: not verify_missing

        - name: Read the journals
          ansible.builtin.command: journalctl --unit=tinysns-* --lines=25 --no-pager --output=short
          loop: "{{ verify_roots.results | rejectattr('msg', 'defined') | map(attribute='item') }}"
          delegate_to: "{{ item }}"
          register: verify_journals
          changed_when: false
          failed_when: false  # otherwise, a host without a journal would end the play without a message
          ignore_unreachable: true
          any_errors_fatal: false
          when: not verify_missing

        - name: Show the journals
          ansible.builtin.debug:
            msg: "{{ item.stdout_lines | default([item.msg | default('does not answer')]) }}"
          loop: "{{ verify_journals.results + verify_roots.results | selectattr('msg', 'defined') }}"
          loop_control:
            label: "{{ item.item }}"
          when: not verify_missing

        - name: Report the unhealthy service
          ansible.builtin.fail:
            msg: >-
              {{ 'Nothing is deployed there yet: run ansible-playbook deploy.yml' if verify_missing else verify_error }}

    - name: Require an answer
      ansible.builtin.assert:
        that: verify_lost == []
        fail_msg: "The service was not verified, because {{ verify_lost | join }} cannot be reached: try again."
        quiet: true
      run_once: true
      vars:
        verify_lost: >-
          {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('verify_status.unreachable', 'defined')
             | map(attribute='inventory_hostname') }}
