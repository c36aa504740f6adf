- name: Restart the slave of a reader if it is outdated
  when: slave_outdated and not slave_votes
  ignore_unreachable: true
  block:
    - name: Restart and wait
      ansible.builtin.import_tasks: restart.yml
  rescue:
    - name: Continue without the reader
      ansible.builtin.debug:
        msg: "Warning: the reader {{ inventory_hostname }} does not serve, or is behind: run `sns why` there."
