DOCUMENTATION:
  name: problems
  short_description: Find the reasons not to deploy or destroy
  description: Checks the inventory, the settings and, once they are inspected, the hosts.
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
    purpose:
      description: The playbook that asks.
      type: str
      choices: [deploy, destroy]
      default: deploy
    ca:
      description: The folder of the certificate authority, once it is known.
      type: path

EXAMPLES: |
  found: "{{ hostvars | tinysns.cluster.problems(groups) }}"

RETURN:
  _value:
    description: A sentence for each problem, which says what to change.
    type: list
    elements: str
