# Checks that the service is installed on all hosts. A part of playbooks that need it.
- name: Check that the service is deployed
  hosts: tinysns_hosts
  gather_facts: false
  tasks:
    - name: Check root access
      tinysns.cluster.check_root: {}
      become: true

    - name: Look for the command sns
      ansible.builtin.stat:
        path: /usr/local/bin/sns
      register: deployed_sns

    - name: Require the command sns
      ansible.builtin.assert:
        that: deployed_sns.stat.exists
        fail_msg: "Nothing is deployed on {{ inventory_hostname }} yet: run ansible-playbook deploy.yml"
        quiet: true

    - name: Check the release
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: require_release.yml
      become: true
      when: deployed_may_be_old is not defined
