DOCUMENTATION:
  name: problems
  short_description: Find the reasons not to deploy or destroy
  description: Checks the inventory, the settings and, once they are inspected, the hosts.
  positional: groups, purpose, ca
  options:
    _input: {description: The variable C(hostvars). Inspected hosts have C(cluster_seen)., type: dict}
    groups: {description: The variable C(groups)., type: dict}
    purpose:
      description:
        - The playbook that asks. C(maintain) stands for those that run C(preflight.yml), but are no deploy.
        - C(invocation) checks only the variables of a playbook, and C(release) only the age of the hosts' release.
      choices: [deploy, maintain, destroy, invocation, release]
      default: deploy
    ca: {description: The folder of the certificate authority once it is known., type: path}

RETURN:
  _value:
    description: A list with a sentence for each problem, which says what to change.
