# Restarts all processes, one host at a time: the router, the standbys, and then the leader.
# If it is interrupted, run it or deploy.yml again. Both restart the processes that are older than their files.
- name: Look at everything before changing anything
  ansible.builtin.import_playbook: preflight.yml

- name: There is something to restart
  ansible.builtin.import_playbook: deployed.yml

- name: Everything is to be restarted
  hosts: router:slaves:&taking_part
  gather_facts: false
  any_errors_fatal: true
  become: true
  tasks:
    - name: The files are newer than the processes
      ansible.builtin.command:
        cmd: find /etc/systemd/system -name "tinysns-*.service" -exec touch {} +
      changed_when: true

- name: Renew
  ansible.builtin.import_playbook: renew.yml

- name: The end
  hosts: router:&taking_part
  vars_files: roles/slave/vars/main.yml
  gather_facts: false
  tasks:
    - name: What was done, and what comes next
      ansible.builtin.debug:
        msg:
          - "restarted  the router, then {{ slave_turns | join(', ') }}"
          - "next       sns status"
      when: not ansible_check_mode
