DOCUMENTATION:
  name: warnings
  short_description: Find variables that look like misspelt settings
  description: Variables of other roles, such as C(base_domain), give no warning.
  positional: groups, of_play
  options:
    _input: {description: The variable C(hostvars). Inspected hosts have C(cluster_seen)., type: dict}
    groups: {description: The variable C(groups)., type: dict}
    of_play: {description: The names of further variables to check., type: list}

RETURN:
  _value:
    description: A list with a sentence for each such variable.
