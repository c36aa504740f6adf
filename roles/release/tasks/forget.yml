# Run this before the level of the data rises: the release that keep.yml has saved may not open it.
- name: Delete the saved files of the previous release
  ansible.builtin.file:
    path: "{{ tinysns_config }}/{{ item }}"
    state: absent
  loop: [earlier.tar, previous.tar, upgrading]
