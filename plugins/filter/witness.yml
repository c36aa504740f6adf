DOCUMENTATION:
  name: witness
  short_description: Choose the host that reports the members of the cluster
  description: Chooses a host whose master runs, for the filter C(plan_members).
  positional: groups, may_change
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

EXAMPLES: |
  host: "{{ hostvars | tinysns.cluster.witness(groups, true) }}"

RETURN:
  _value:
    description: The name of the host. It is empty if this run cannot change members.
    type: str
