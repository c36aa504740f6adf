- name: Restart the slave if it is outdated
  ansible.builtin.include_tasks: restart.yml
  when: slave_outdated
