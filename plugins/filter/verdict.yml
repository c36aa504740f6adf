DOCUMENTATION:
  name: verdict
  short_description: Check that a playbook leaves a quorum with the right data, and deletes only confirmed posts
  positional: hostvars, groups, results
  options:
    _input: {description: The variable C(members_intention)., type: dict}
    hostvars: {description: The variable C(hostvars)., type: dict}
    groups: {description: The variable C(groups)., type: dict}
    results: {description: The results of the loop that asks the members., type: list}

RETURN:
  _value:
    description: The confirmed C(losses), the C(sources) to check, C(wiped) and C(voters); or only C(refused).
