# The slave or its master runs another release or other files than the installed ones (tasks/compare.yml).
slave_outdated: "{{ slave_compared.stdout | default('') is search('outdated:') }}"

# The masters in the output of `sns status --json`, which tasks register as slave_status. Empty if the command fails.
slave_answer: "{{ slave_status.stdout | default('') }}"
slave_masters: "{{ ((slave_answer if slave_answer is match('{') else '{}') | from_json).masters | default([]) }}"
slave_newest: "{{ slave_masters | map(attribute='applied_index', default=0) | max | default(0) }}"
slave_own: "{{ slave_masters | selectattr('name', 'eq', inventory_hostname) | first | default(slave_unknown) }}"
slave_unknown: {serving: false, applied_index: 0}

# The other masters. Each one counts as down unless the status shows that it serves.
slave_serving: "{{ slave_masters | selectattr('serving') | map(attribute='name') | list }}"
slave_others_down: "{{ groups['masters'] | reject('in', slave_serving + [inventory_hostname]) | list }}"
slave_others_absent: "{{ slave_others_down | reject('in', groups['left_out'] | default([])) | list }}"
slave_leaderless: "{{ slave_masters != [] and slave_masters | selectattr('role', 'eq', 'leader') | length == 0 }}"

# The order in which a play restarts the masters. The leader comes last, so that leadership moves only once. revive.yml
# adds it to the group `leads`. If a playbook restarts all masters again, earlier leaders come before the current one.
slave_turns: "{{ slave_taking_part | reject('in', slave_leaders) | list + slave_leaders or ['nobody'] }}"
slave_taking_part: "{{ groups['slaves'] | default([]) | select('in', groups['taking_part'] | default([])) }}"
slave_leaders: "{{ groups['leads'] | default([]) }}"
