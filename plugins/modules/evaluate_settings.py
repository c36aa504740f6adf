DOCUMENTATION = """
module: evaluate_settings
short_description: Fail if a setting of any host has a value that Ansible cannot evaluate
description:
  - The filter C(default) and the test C(defined) take such a setting for an absent one. After this task, they are safe.
  - It runs on the control machine. It also checks the hosts that C(remove_hosts) names, and those outside C(--limit).
options:
  hosts: {description: The hosts of the cluster., type: list}
  cluster_home: {description: 'The value that this variable will have, because settings may use it.', type: path}
  playbook: {description: 'The name of the playbook, if meta/variables.yml has variables only for it.'}
"""
