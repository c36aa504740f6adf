# Creates the cluster in two phases: every host stores the same cluster id, and then every host creates its data.
# An interrupted first deploy can therefore continue, and a host that lost its disk is never taken for a new one. No
# master starts before all hosts have their data.
# preflight has checked that no two hosts have different cluster ids.
- name: Require all members
  ansible.builtin.assert:
    that: cluster_members | difference(ansible_play_hosts) == []
    fail_msg: "The cluster was not created, because a host has failed (see above). Fix that, and deploy again."
    quiet: true
  run_once: true

- name: Choose the cluster id
  ansible.builtin.set_fact:
    master_cluster_id: "{{ master_clusters | first | default(master_fresh_id, true) }}"
  run_once: true

- name: Store the cluster id on every master
  tinysns.cluster.run_script:
    script: "{{ master_found }} --invite {{ master_cluster_id }} {{ tinysns_config }}/master.toml"
  changed_when: true
  any_errors_fatal: true
  when: cluster_seen.founded == ''

- name: Create the data of every master
  tinysns.cluster.run_script:
    script: "{{ master_found }} --confirm {{ tinysns_config }}/master.toml"
  changed_when: true
  any_errors_fatal: true
  when: cluster_seen.founded != 'founded'
