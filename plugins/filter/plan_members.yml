DOCUMENTATION:
  name: plan_members
  short_description: Plan how to get from the members of the cluster to those of the inventory
  description: Also reads the variables C(remove_hosts), C(move_hosts), C(replace_host) and C(replace_discard).
  positional: groups, may_change, answer
  options:
    _input: {description: The variable C(hostvars). Inspected hosts have C(cluster_seen)., type: dict}
    groups: {description: The variable C(groups)., type: dict}
    may_change: {description: Whether this playbook changes members., type: bool}
    answer: {description: The registered result of C(sns members --json). It may have failed., type: dict}

RETURN:
  _value:
    description: The node ids, the steps and their C(sentences); or only C(refused), with the reason.
