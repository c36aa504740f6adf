- name: Restart the slave of a voter if it is outdated
  ansible.builtin.include_tasks: restart_voter.yml
  when: slave_outdated and slave_votes
