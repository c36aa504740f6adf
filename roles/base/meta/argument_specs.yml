argument_specs:
  main:
    short_description: Create the system user and directories, and install packages
    options:
      base_packages:
        type: list
        elements: str
        default: []
        description: Packages to install with apt; if empty, the hosts download nothing
        example: [sqlite3]
