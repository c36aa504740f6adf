DOCUMENTATION:
  name: problems
  short_description: Find the reasons not to deploy or destroy
  description: Checks the inventory, the settings and, once they are inspected, the hosts.
  positional: groups, purpose, ca
  options:
    _input: {description: The variable C(hostvars). Inspected hosts have C(cluster_seen)., type: dict}
    groups: {description: The variable C(groups)., type: dict}
    purpose: {description: The playbook that asks., choices: [deploy, destroy, invocation], default: deploy}
    ca: {description: The folder of the certificate authority once it is known., type: path}

RETURN:
  _value:
    description: A list with a sentence for each problem, which says what to change.
