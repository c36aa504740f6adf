- name: Create the folders
  ansible.builtin.file:
    path: "{{ item.dest }}"
    state: directory
    owner: "{{ item.owner }}"
    group: "{{ item.owner }}"
    mode: "{{ item.mode | default('0755') }}"
  loop: "{{ query('tinysns.cluster.differing', *base_folders) }}"
  loop_control:
    label: "{{ item.dest }}"

- name: Write the client configuration, the login message and the local facts
  ansible.builtin.template:
    src: "{{ item.src }}"
    dest: "{{ item.dest }}"
    owner: root
    group: root
    mode: "{{ item.mode }}"
  loop: "{{ query('tinysns.cluster.differing', *base_files) }}"
  loop_control:
    label: "{{ item.dest }}"
  register: base_written
