master_files:
  - {src: master.toml.j2, dest: "{{ tinysns_config }}/master.toml", mode: "0644"}
  - {src: sns-sql.j2, dest: /usr/local/bin/sns-sql, mode: "0755"}

# The command that creates the data of a member. It uses runuser, because become_user needs sudo even for root, and
# fails without the pipelining in ansible.cfg. After `su`, PATH lacks the folder of runuser.
master_found: >-
  env PATH=/usr/sbin:/usr/bin:/sbin:/bin runuser -u {{ tinysns_user }} --
  env PYTHONPATH={{ release_path }}/site PYTHONDONTWRITEBYTECODE=1 {{ tinysns_python }} -P -m tinysns.master found
master_clusters: "{{ ansible_play_hosts | map('extract', hostvars, ['cluster_seen', 'cluster']) | select }}"
master_fresh_id: "{{ lookup('ansible.builtin.password', '/dev/null') | to_uuid }}"

# For playbooks/replace.yml. `master_witness` is a host that stays, and `master_group` its output of `sns members`.
master_witness: "{{ groups['masters'] | intersect(ansible_play_hosts) | difference([replace_host]) | first }}"
master_group: "{{ master_members.stdout | from_json }}"
master_others_down: "{{ master_group.down | difference([replace_host]) }}"
master_node: "{{ cluster_nodes[replace_host] | int }}"
master_new_node: >-
  {{ (master_group.voters + master_group.learners + cluster_nodes.values() | map('int') | list) | max + 1 }}
master_is_lost: >-
  {{ hostvars[replace_host].cluster_seen.founded != 'founded' or replace_discard | default(false) | bool }}
master_is_unfinished: >-
  {{ master_node | int not in master_group.voters
     or cluster_lists | regex_findall('(?:^|,)' ~ (replace_host | regex_escape) ~ '=([0-9]+)') | unique | length > 1 }}
