DOCUMENTATION = """
module: hold_lock
short_description: Lock a host until this ansible-playbook ends
description:
  - A process on the host holds the lock, in its own SSH session. That ends with the playbook, even if it is killed.
  - No standard module keeps a process for as long as a playbook runs.
  - You may have to remove the lock only if the control machine loses its power or its network.
  - Without the lock, the task succeeds. It returns the other playbook in C(holder), or another reason in C(problem).
options:
  path: {description: "The file or folder to lock, which other users cannot replace.", type: path, required: true}
  who: {description: Names this playbook in the message to others., type: str, required: true}
  then: {description: A shell command that runs on the host when the lock ends., type: str}
"""
