DOCUMENTATION = """
module: evaluate_settings
short_description: Find the settings of a playbook that cannot be evaluated, and playbook variables with a wrong value
description:
  - The filter C(default) and the test C(defined) take a setting that cannot be evaluated for an absent one. They are
    safe for the settings that pass this task.
  - It runs on the control machine, once for each host. The filter C(problems) merges the results.
options:
  uses: {description: The settings and variables that the playbook reads., type: list}
  is_preflight:
    description:
      - Also check all settings of all roles, and the variables of C(preflight.yml).
      - This includes the hosts that C(remove_hosts) names, and those outside C(--limit).
    type: bool
"""
RETURN = """
problems: {description: For each checked host a list of sentences., returned: always, type: dict}
notes: {description: Warnings that do not stop the playbook., returned: always, type: list}
"""
