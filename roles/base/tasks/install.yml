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
