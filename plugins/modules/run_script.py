DOCUMENTATION = """
module: run_script
short_description: Run a script with C(sh), whichever login shell the SSH user has
description:
  - It needs no Python on the host, and takes half the time of C(shell).
  - C(raw) passes its text through the login shell. That of tcsh cannot quote several lines, and runs each by itself.
  - It returns C(rc), C(stdout) and C(stderr), and their lines, as C(raw) does. C(--check) skips it.
options:
  script: {description: The text of the script., required: true}
"""
