- name: Protect the quorum
  when:
    - members_plan.voters | length > 2  # fewer have no quorum during any restart
    - not ansible_check_mode
  block:
    - name: Wait until the other masters serve
      ansible.builtin.command: /usr/local/bin/sns status --json
      register: slave_status
      changed_when: false
      failed_when: slave_others_down | difference(groups['left_out'] | default([])) | length > 0
      until: slave_status is not failed
      retries: "{{ slave_settle_seconds }}"
      delay: 1

    - name: Require that no other master is down
      ansible.builtin.assert:
        that: slave_others_down | length == 0
        quiet: true
  rescue:
    - name: Refuse the restart  # unless there is no leader: writes wait anyway
      ansible.builtin.fail:
        msg: >-
          {{ inventory_hostname }} was not restarted and keeps running, because
          {{ 'the masters of ' ~ slave_others_down | join(', ') ~ ' do not serve and the service would stop: run
          `sns why` there' if slave_health.answered else '`sns status` cannot report the other masters: '
          ~ slave_status.stderr | default('no answer') }}; fix that and run the same playbook again.
      when: not slave_health.leaderless

- name: Restart the voter, or show its journal
  block:
    - name: Restart and wait
      ansible.builtin.import_tasks: restart.yml
  rescue:
    - name: Read the journal
      ansible.builtin.command: journalctl --unit=tinysns-slave --lines=40 --no-pager --output=short
      register: slave_journal
      changed_when: false

    - name: Show the journal
      ansible.builtin.debug:
        msg: "{{ slave_journal.stdout_lines }}"

    - name: Stop before the next host
      ansible.builtin.fail:
        msg: >-
          {{ inventory_hostname }}: the restarted master did not serve and catch up within {{ slave_settle_seconds }} s;
          its journal is above. The remaining hosts were not restarted: run `sns why` there, fix the cause, and run the
          same playbook again.
