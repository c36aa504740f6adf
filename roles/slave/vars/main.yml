slave_files:
  - {src: slave.toml.j2, dest: "{{ tinysns_config }}/slave.toml", mode: "0644"}
  - {src: tinysns-slave.service.j2, dest: /etc/systemd/system/tinysns-slave.service, mode: "0644"}

# The slave or its master runs another release or other files than the installed ones (tasks/compare.yml).
slave_outdated: "{{ slave_compared.stdout | default('') is search('outdated:') }}"
slave_votes: "{{ inventory_hostname in members_plan.voters }}"

# Tasks register the answer of `sns status --json` as slave_status.
slave_health: "{{ slave_status | tinysns.cluster.health(members_plan.voters) }}"
slave_others_down: "{{ slave_health.down | reject('eq', inventory_hostname) }}"

# The order in which a play restarts the masters. The leader comes last, so that leadership moves only once. revive.yml
# adds it to the group `leads`. If a playbook restarts all masters again, earlier leaders come before the current one.
slave_turns: "{{ slave_taking_part | reject('in', slave_leaders) | list + slave_leaders or ['!all'] }}"
slave_outdated_turns: >-
  {{ slave_turns | select('in', groups['outdated_standbys'] | default([]) + slave_leaders) | list or ['!all'] }}
slave_taking_part: "{{ groups['slaves'] | default([]) | select('in', groups['taking_part'] | default([])) }}"
slave_leaders: "{{ groups['leads'] | default([]) }}"

# The data folder, and its real path if a symbolic link leads elsewhere.
slave_data_paths: "{{ [tinysns_data, cluster_seen.data_target] | unique }}"
