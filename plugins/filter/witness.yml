DOCUMENTATION:
  name: witness
  short_description: Choose a host as C(host_to_ask) does
  description: This is an alias. Use the filter C(host_to_ask).
  positional: groups, may_change
  options:
    _input: {description: The variable C(hostvars). Inspected hosts have C(cluster_seen)., type: dict}
    groups: {description: The variable C(groups)., type: dict}
    may_change: {description: Whether this playbook changes members., type: bool}

RETURN:
  _value:
    description: The name of the host. It is empty if this run cannot change members.
