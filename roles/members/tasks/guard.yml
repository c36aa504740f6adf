# Ends the playbook unless its change is safe or confirmed (plugins/plugin_utils/members/guard.py). It changes nothing,
# and also runs with --check. `members_intention` has these keys:
#   playbook   deploy (also for an upgrade), destroy, restore or rollback
#   hosts      those on which the playbook acts
#   plan       members_plan, for a deploy
#   backup     the output of scripts/check_backup, for a restore
#   destroy_confirm, retention_confirm   the variables of these names
- name: Record the retention limit of each host  # hostvars lacks the variables of an importing playbook
  ansible.builtin.set_fact:
    members_limit_posts: "{{ master_retention_posts | default(0) }}"
  when: members_intention.playbook == 'deploy'

- name: Find out whether members or posts are at stake
  ansible.builtin.set_fact:
    members_at_stake: "{{ members_intention | tinysns.cluster.needs_survey(hostvars, groups) }}"
  run_once: true

- name: Guard the members and their posts
  ansible.builtin.include_tasks: survey.yml
  when: members_at_stake
