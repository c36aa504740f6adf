- name: Wait for the master, or show its journal
  block:
    - name: Wait until the master serves and has caught up
      tinysns.cluster.ask:
        command: /usr/local/bin/sns status --json
      register: slave_status
      failed_when: not slave_own.serving or slave_newest | int - slave_own.applied_index > slave_near_entries | int
      until: slave_status is not failed
      retries: "{{ slave_settle_seconds }}"
      delay: 1
  rescue:
    - name: Read the journal
      tinysns.cluster.ask:
        command: journalctl --unit=tinysns-slave --lines=40 --no-pager --output=short
      register: slave_journal

    - name: Show the journal
      ansible.builtin.debug:
        msg: "{{ slave_journal.stdout_lines }}"

    - name: Stop before the next host
      ansible.builtin.fail:
        msg: >-
          {{ inventory_hostname }}: the restarted master did not serve and catch up within {{ slave_settle_seconds }} s;
          its journal is above. The remaining hosts were not restarted: fix this one and run the same playbook again.
