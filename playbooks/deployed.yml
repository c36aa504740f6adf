# Checks that the service is installed on all hosts. A part of playbooks that need it.
- name: There is a service
  hosts: router:masters
  gather_facts: false
  tasks:
    - name: The command sns is looked for
      ask:
        command: test -e /usr/local/bin/sns
      register: deployed_sns
      failed_when: false

    - name: It is there
      ansible.builtin.assert:
        that: deployed_sns.rc == 0
        fail_msg: "Nothing is deployed on {{ inventory_hostname }} yet: run ansible-playbook deploy.yml"
        quiet: true
