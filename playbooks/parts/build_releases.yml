# Builds the missing releases on this machine, one for each Python version and machine type of the hosts.
# A part of deploy.yml, upgrade.yml and replace.yml. It runs before they change a host, because a build can fail.
- name: Build the release on this machine
  hosts: taking_part
  gather_facts: false
  any_errors_fatal: true
  max_fail_percentage: 0
  become: true
  tasks:
    - name: Build missing or stale releases on this machine
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        tasks_from: build.yml
