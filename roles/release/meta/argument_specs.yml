argument_specs:
  main:
    short_description: Unpack the release
    options:
      release_file:
        type: path
        default: ""
        description: File from `make release`, on the control machine; if it is empty, a checkout builds the release
        example: /srv/tinysns-0.3.0-x86_64.zip
      release_keep:
        type: int
        default: 3
        description: Number of releases to keep on each host; the one for a rollback stays as well (1 to 100)
        example: 2
