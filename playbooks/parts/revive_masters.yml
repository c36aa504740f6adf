# Prepares the restarts of the masters. A part of restart_outdated.yml and upgrade.yml.
- name: Restart outdated masters that do not serve
  hosts: slaves:&taking_part
  vars_files: ../../roles/slave/vars/main.yml
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Restart an outdated voter unless its master serves
      ansible.builtin.include_role:
        name: tinysns.cluster.slave
        tasks_from: revive.yml
      when: slave_outdated
