# Checks that the service is installed on all hosts. A part of playbooks that need it.
- name: Check that the service is deployed
  hosts: router:masters
  gather_facts: false
  tasks:
    - name: Check root access
      tinysns.cluster.check_root: {}
      become: true

    - name: Look for the command sns
      tinysns.cluster.ask:
        command: test -e /usr/local/bin/sns
      register: deployed_sns
      failed_when: false

    - name: Require the command sns
      ansible.builtin.assert:
        that: deployed_sns.rc == 0
        fail_msg: "Nothing is deployed on {{ inventory_hostname }} yet: run ansible-playbook deploy.yml"
        quiet: true
