# Restarts outdated readers. One that does not come back causes only a warning.
# A part of restart_outdated.yml and upgrade.yml.
- name: Restart outdated readers, half of them at a time
  hosts: "{{ groups['without_vote'] | default(['!all']) }}"
  gather_facts: false
  become: true
  serial: 50%
  tasks:
    - name: Restart the slave if it is outdated
      ansible.builtin.import_role:
        name: tinysns.cluster.slave
        tasks_from: refresh_reader.yml
