- name: Create the missing folders of root  # in one step, because `file` starts Python once for each folder
  ansible.builtin.command: install --directory --mode=00755 {{ base_missing | join(' ') }}
  changed_when: true
  when: base_missing | length > 0

- name: Create the data folder, and correct owners and modes
  ansible.builtin.file:
    path: "{{ item.dest }}"
    state: directory
    owner: "{{ item.owner }}"
    group: "{{ item.owner }}"
    mode: "{{ item.mode }}"
  loop: "{{ query('tinysns.cluster.differing', *base_folders) | rejectattr('dest', 'in', base_missing) }}"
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
