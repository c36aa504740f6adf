DOCUMENTATION:
  name: source_problem
  short_description: Check that a member can supply a valid snapshot, before data is deleted
  description: One valid member is enough. A member whose check has failed or was not reached counts as invalid.
  options:
    _input: {description: The results of the loop that checks the C(sources) of the plan., type: list}

RETURN:
  _value:
    description: The refusal, with the reason of each host. It is empty if the data may be deleted.
