DOCUMENTATION:
  name: host_to_ask
  short_description: Choose the host that reports the members of the cluster
  description: Chooses a host whose master runs, for the filter C(plan_members).
  positional: groups, may_change
  options:
    _input: {description: The variable C(hostvars). Inspected hosts have C(cluster_seen)., type: dict}
    groups: {description: The variable C(groups)., type: dict}
    may_change: {description: Whether this playbook changes members., type: bool}

RETURN:
  _value:
    description: The name of the host. It is empty if this run cannot change members.
