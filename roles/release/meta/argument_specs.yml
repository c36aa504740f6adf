argument_specs:
  main:
    short_description: Unpack the release
    options:
      release_file:
        type: path
        default: ""
        description: Archive from `make release`, on the control machine; if empty, a checkout builds the release
        example: /srv/tinysns-0.10.0-x86_64.zip
      release_keep:
        type: int
        default: 3
        description: Releases to keep per host, plus the rollback release
        example: 2
