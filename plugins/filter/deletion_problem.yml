DOCUMENTATION:
  name: deletion_problem
  short_description: Check a deletion of the plan just before it happens
  description: The host must have the data that the plan has found, and the leader must report that it is no member.
  positional: name, plan, answer
  options:
    _input: {description: The variable C(cluster_seen) of the host., type: dict}
    name: {description: The name of the host., type: str}
    plan: {description: The result of the filter C(plan_members)., type: dict}
    answer: {description: The registered result of C(sns members --json). It may have failed., type: dict}

RETURN:
  _value:
    description: The reason why the host must keep its data. It is empty if the data may be deleted.
