DOCUMENTATION:
  name: warnings
  short_description: Find variables that look like misspelt settings
  description: Variables of other roles, such as C(base_domain), give no warning.
  positional: groups
  options:
    _input:
      description: The variable C(hostvars). Hosts that were inspected have C(cluster_seen).
      type: dict
      required: true
    groups:
      description: The variable C(groups).
      type: dict
      required: true

EXAMPLES: |
  found: "{{ hostvars | tinysns.cluster.warnings(groups) }}"

RETURN:
  _value:
    description: A sentence for each such variable.
    type: list
    elements: str
