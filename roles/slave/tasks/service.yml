- name: Compare the processes with their files
  ansible.builtin.import_tasks: compare.yml

- name: Enable and start the slave  # also reloads a changed unit
  tinysns.cluster.run_units:
    units: [tinysns-slave]
    enabled: true
    state: started
  when:
    - slave_compared.stdout is search('(?m)^(disabled|stopped)') or slave_files.changed | default(false)
    - not (ansible_check_mode and slave_files.changed | default(false))  # with --check, the unit may not exist
