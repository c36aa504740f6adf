DOCUMENTATION = """
module: change_member
short_description: Take one step of a plan with C(sns members), and show its progress while it waits
description:
  - About every 15 s, it prints which host it waits for, the cause that its master reports, and how far that master is.
  - It returns the result of the last command, as C(command) does. C(--check) skips it.
options:
  step: {description: A step from the filter C(plan_members)., type: dict, required: true}
  data: {description: "The data directory, if this task runs on the host of the step."}
"""
