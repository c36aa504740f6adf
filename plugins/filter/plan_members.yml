DOCUMENTATION:
  name: plan_members
  short_description: Plan how to get from the members of the cluster to those of the inventory
  description: Also reads the variables C(remove_hosts), C(move_hosts), C(replace_host) and C(replace_discard).
  positional: groups, may_change, answer
  options:
    _input:
      description: The variable C(hostvars). Hosts that were inspected have C(cluster_seen).
      type: dict
      required: true
    groups:
      description: The variable C(groups).
      type: dict
      required: true
    may_change:
      description: Whether this playbook changes members.
      type: bool
      required: true
    answer:
      description: The registered result of C(sns members --json) on the witness, also if it has failed or was skipped.
      type: dict
      required: true

EXAMPLES: |
  plan: "{{ hostvars | tinysns.cluster.plan_members(groups, true, answer) }}"

RETURN:
  _value:
    description: The node ids, the steps and their C(sentences); or only C(refused), with the reason.
    type: dict
