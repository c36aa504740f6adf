- name: Configure
  ansible.builtin.import_tasks: configure.yml

- name: Create the cluster, once
  ansible.builtin.include_tasks: found.yml
  when: members_plan.founding and not ansible_check_mode  # with --check, the user may not exist

- name: Prepare to join the cluster
  ansible.builtin.include_tasks: join.yml
  when: inventory_hostname in members_plan.joining and not ansible_check_mode
