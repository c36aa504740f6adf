DOCUMENTATION:
  name: removed_hosts
  short_description: List the hosts of the inventory that C(remove_hosts) names
  description: The variable can be a list, or text with commas.
  positional: groups
  options:
    _input: {description: The variable C(hostvars)., type: dict}
    groups: {description: The variable C(groups)., type: dict}

RETURN:
  _value:
    description: A list of names.
