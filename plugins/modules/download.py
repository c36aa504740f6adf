DOCUMENTATION = """
module: download
short_description: Copy a large file from a host to the control machine
description:
  - The file appears under its name only when it is on disk and its checksum is right. Only its owner can read it.
  - It removes what interrupted downloads have left in the same folder.
  - M(ansible.builtin.fetch) fails on hosts that print text at login. With C(become), it holds the whole file in memory.
options:
  src: {description: The file on the host., type: path, required: true}
  dest: {description: The file on the control machine., type: path, required: true}
"""
