# Ends the playbook if the router or a voter has failed in an earlier play. A part of install.yml and
# start_and_verify.yml, before their restarts.
- name: Check that neither the router nor a voter has failed
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  vars:
    voters_failed: >-
      {{ (groups['router'] + groups['masters']) | intersect(ansible_play_hosts_all) | difference(ansible_play_hosts) }}
  tasks:
    - name: Require the router and all voters
      ansible.builtin.assert:
        that: voters_failed == []
        fail_msg: "Nothing was restarted, because {{ voters_failed | join(', ') }} failed (see above)."
        quiet: true
      run_once: true
