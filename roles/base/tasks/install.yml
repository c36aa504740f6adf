- name: Create the system user
  ansible.builtin.user:
    name: "{{ tinysns_user }}"
    system: true
    shell: /usr/sbin/nologin
    home: /nonexistent
    create_home: false
  when: cluster_seen.user == ''

- name: Install base_packages
  ansible.builtin.apt:
    name: "{{ cluster_seen.packages.split() }}"
    update_cache: true  # a new host may have no package lists
  environment:
    PATH: /usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin  # after `su`, dpkg would not find its tools
  when: cluster_seen.packages != ''  # those that are missing; without any, the host needs no apt
