- name: Write master.toml
  ansible.builtin.template:
    src: "{{ item.src }}"
    dest: "{{ item.dest }}"
    owner: root
    group: root
    mode: "{{ item.mode }}"
  loop: "{{ query('tinysns.cluster.differing', *master_files) }}"
  loop_control:
    label: "{{ item.dest }}"
  register: master_written

- name: Create the cluster, once
  ansible.builtin.include_tasks: found.yml
  when: members_plan.founding and not ansible_check_mode  # with --check, the user may not exist

# The new member has no vote, and receives no data, until a later play adds it to the cluster.
- name: Create an empty log for a new member
  tinysns.cluster.run_script:
    script: "{{ master_found }} --join {{ members_plan.cluster }} {{ tinysns_config }}/master.toml"
  changed_when: true
  when: inventory_hostname in members_plan.joining and not ansible_check_mode
