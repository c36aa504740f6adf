argument_specs:
  main:
    short_description: Create the system user and the folders, and install packages
    options:
      base_packages:
        type: list
        elements: str
        default: []
        description: Packages to install with apt; if the list is empty, the hosts download nothing
        example: [sqlite3]
