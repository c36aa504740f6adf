DOCUMENTATION:
  name: needs_survey
  short_description: Return whether a playbook can cost the quorum or data
  positional: hostvars, groups
  options:
    _input: {description: The variable C(members_intention)., type: dict}
    hostvars: {description: The variable C(hostvars)., type: dict}
    groups: {description: The variable C(groups)., type: dict}

RETURN:
  _value:
    description: Whether the members must be asked.
