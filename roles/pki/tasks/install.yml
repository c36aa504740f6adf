- name: Create the folder of the certificates
  ansible.builtin.file:
    path: "{{ item.dest }}"
    state: directory
    owner: root
    group: root
    mode: "{{ item.mode }}"
  loop: "{{ query('tinysns.cluster.differing', {'dest': tinysns_config ~ '/tls', 'mode': '0755'}) }}"
  loop_control:
    label: "{{ item.dest }}"

- name: Install the certificates
  ansible.builtin.copy:
    src: "{{ item.src }}"
    dest: "{{ item.dest }}"
    owner: "{{ item.owner }}"
    group: root
    mode: "{{ item.mode }}"
  loop: "{{ query('tinysns.cluster.differing', *pki_files) }}"
  loop_control:
    label: "{{ item.dest }}"
  register: pki_written
  when: item.sha256 != '' or not ansible_check_mode  # --check creates no certificates
  diff: false  # the files contain keys
