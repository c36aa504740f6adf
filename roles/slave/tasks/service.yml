- name: It is known whether it runs, and what is installed
  ansible.builtin.import_tasks: compare.yml

- name: The slave is enabled and runs
  run_units:
    units: [tinysns-slave]
    enabled: true
    state: started
  when:
    - slave_newer.stdout is search('disabled|stopped')
    - not (ansible_check_mode and slave_files.changed)  # with --check, the unit may not exist
