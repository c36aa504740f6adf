# Returns to the release and settings from before the last upgrade. Masters restart one at a time. All data stays.
- name: Look at everything before changing anything
  ansible.builtin.import_playbook: preflight.yml

- name: Go back
  ansible.builtin.import_playbook: go_back.yml

- name: The end
  hosts: router
  gather_facts: false
  tasks:
    - name: What was done, and what comes next
      ansible.builtin.debug:
        msg:
          - "release    the one before the last upgrade"
          - "next       sns status; deploy.yml or upgrade.yml bring that of a checkout"
      when: not ansible_check_mode
