# A later play runs refresh.yml after all hosts are installed.
- name: Write router.toml and the unit
  ansible.builtin.template:
    src: "{{ item.src }}"
    dest: "{{ item.dest }}"
    owner: root
    group: root
    mode: "{{ item.mode }}"
  loop: "{{ query('tinysns.cluster.differing', *router_files) }}"
  loop_control:
    label: "{{ item.dest }}"
  register: router_written

- name: Start
  ansible.builtin.import_tasks: service.yml
