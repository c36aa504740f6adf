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
