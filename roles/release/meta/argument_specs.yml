argument_specs:
  main:
    short_description: Unpack the release, and install the command `sns`
    options:
      release_keep:
        type: int
        default: 3
        description: Number of releases to keep on each host; the one for a rollback stays as well (1 to 100)
        example: 2
