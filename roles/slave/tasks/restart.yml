- name: Protect the quorum
  when: not ansible_check_mode
  block:
    - name: Wait until the other masters serve
      tinysns.cluster.ask:
        command: /usr/local/bin/sns status --json
      register: slave_status
      failed_when: slave_others_absent | length > 0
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
          {{ 'the masters of ' ~ slave_others_down | join(', ') ~ ' do not serve and the service would stop: see
          `journalctl -u tinysns-slave` there' if slave_masters else '`sns status` cannot report the other masters: '
          ~ slave_status.stderr | default('no answer') }}; fix that and run the same playbook again.
      when: not slave_leaderless

- name: Restart the slave and its master  # a leader hands over leadership first
  tinysns.cluster.run_units:
    units: [tinysns-slave]
    state: restarted

- name: Wait for the restarted master
  ansible.builtin.import_tasks: settle.yml
  when: not ansible_check_mode
