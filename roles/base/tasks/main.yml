- name: Create the group of the system user  # with `USERGROUPS_ENAB no`, useradd would choose the group `users`
  ansible.builtin.group:
    name: "{{ tinysns_user }}"
    system: true
  when: not cluster_seen.has_user

- name: Create the system user
  ansible.builtin.user:
    name: "{{ tinysns_user }}"
    group: "{{ tinysns_user }}"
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

- name: Create the missing folders  # in one step, because `file` starts Python once for each folder
  tinysns.cluster.run_script:
    script: >-
      {% for folder in base_missing %}
      install --directory {{ base_data_options if folder == tinysns_data else '--mode=00755' }} {{ folder | quote }} &&
      {% endfor %} true
  changed_when: true
  when: base_missing | length > 0

- name: Correct owners and modes
  ansible.builtin.file:
    path: "{{ item.dest }}"
    state: directory
    owner: "{{ item.owner }}"
    group: root
    mode: "{{ item.mode }}"
  loop: "{{ query('tinysns.cluster.differing', *base_folders) | rejectattr('dest', 'in', base_missing) }}"
  loop_control:
    label: "{{ item.dest }}"
