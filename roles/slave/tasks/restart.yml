- name: Another one that is down is not made two
  when: not ansible_check_mode
  block:
    - name: Who does not serve gets the time to come back
      ask:
        command: /usr/local/bin/sns status --json
      register: slave_status
      failed_when: slave_others_absent | length > 0
      until: slave_status is not failed
      retries: "{{ slave_settle_seconds }}"
      delay: 1

    - name: The others can do without this one
      ansible.builtin.assert:
        that: slave_others_down | length == 0
        quiet: true
  rescue:
    - name: It is not restarted  # without a leader it is: writes wait anyway
      ansible.builtin.fail:
        msg: >-
          {{ inventory_hostname }} was not restarted and runs on as before, because
          {{ 'the masters of ' ~ slave_others_down | join(', ') ~ ' do not serve and the service would stop: see
          `journalctl -u tinysns-slave` there' if slave_masters else '`sns status` does not say how the others are: '
          ~ slave_status.stderr | default('it has no answer') }}; mend that and run the same playbook again.
      when: not slave_leaderless

- name: The slave and its master are restarted  # a leader hands over leadership first
  run_units:
    units: [tinysns-slave]
    state: restarted

- name: The master serves again and has caught up
  ansible.builtin.import_tasks: settle.yml
  when: not ansible_check_mode
