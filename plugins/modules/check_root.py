DOCUMENTATION = """
module: check_root
short_description: Check that modules can run as root, and name the remedy if they cannot
description:
  - Use it with C(become), before the first task that needs root. It changes nothing, and needs no Python.
  - After a host has refused root here or in C(hold_lock), both repeat that answer, and send no password again.
  - A standard module would fail with only the message of sudo.
options: {}
"""
