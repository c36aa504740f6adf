- name: Compare the processes with their files
  ansible.builtin.import_tasks: compare.yml

- name: Enable and start the slave
  run_units:
    units: [tinysns-slave]
    enabled: true
    state: started
  when:
    - slave_newer.stdout is search('disabled|stopped')
    - not (ansible_check_mode and slave_files.changed)  # with --check, the unit may not exist
