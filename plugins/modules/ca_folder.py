DOCUMENTATION = """
module: ca_folder
short_description: Give each inventory its own folder for its certificate authority (CA)
description:
  - It runs on the control machine, and returns the chosen folder in C(path).
  - The file C(inventories) in a folder lists its users. A CA without that file has unknown users, and is never deleted.
  - No standard module chooses a folder for an inventory, and records its users.
options:
  state:
    description:
      - V(found) changes nothing. V(claimed) records that this inventory uses the folder.
      - V(exclusive) also gives other inventories that use the folder a copy, because this one will replace the CA.
      - V(absent) removes the record, and the CA unless others may use it. The result has C(kept), and C(others) for
        the files of others, which stay.
    choices: [found, claimed, exclusive, absent]
  folder: {description: The setting C(pki_folder)., type: path}
  root: {description: The folder that holds the default folders., type: path}
  inventory_files: {description: The files that define the hosts., type: list}
  sources: {description: The inventories that were given with C(-i)., type: list}
  trusted: {description: One line of each CA certificate that the hosts trust., type: list}
"""
