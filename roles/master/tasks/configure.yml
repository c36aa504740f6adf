- name: Write master.toml and the command sns-sql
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
