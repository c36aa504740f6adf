# A later play runs refresh.yml on one host at a time, after all hosts are installed.
- name: Write slave.toml and the unit
  ansible.builtin.template:
    src: "{{ item.src }}"
    dest: "{{ item.dest }}"
    owner: root
    group: root
    mode: "{{ item.mode }}"
  loop: "{{ query('tinysns.cluster.differing', *slave_files) }}"
  loop_control:
    label: "{{ item.dest }}"
  register: slave_written

- name: Start
  ansible.builtin.import_tasks: service.yml
