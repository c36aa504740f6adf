- name: Create the system user
  ansible.builtin.user:
    name: "{{ tinysns_user }}"
    system: true
    shell: /usr/sbin/nologin
    home: /nonexistent
    create_home: false
  when: not cluster_seen.has_user

- name: Install base_packages
  ansible.builtin.apt:
    name: "{{ cluster_seen.missing_packages }}"
    update_cache: true  # a new host may have no package lists
  environment:
    PATH: /usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin  # after `su`, dpkg would not find its tools
  when: cluster_seen.missing_packages | length > 0  # otherwise, the host needs no apt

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
