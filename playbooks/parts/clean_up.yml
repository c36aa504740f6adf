# Removes old releases, and lists the hosts that were skipped. The last part of deploy.yml and replace.yml.
- name: Remove old releases, and show the result
  hosts: taking_part
  gather_facts: false
  become: true
  tasks:
    - name: Remove old releases
      ansible.builtin.import_role:
        name: tinysns.cluster.release
        tasks_from: prune.yml

    # On all hosts or on none. Otherwise, the next rollback would give them different releases.
    - name: Mark an interrupted upgrade as finished
      ansible.builtin.include_role:
        name: tinysns.cluster.release
        tasks_from: kept.yml
      when: cluster_seen.upgrading and ansible_limit is not defined and groups['left_out'] is not defined

    - name: Show the result
      ansible.builtin.import_role:
        name: tinysns.cluster.cluster
        tasks_from: show_result.yml
