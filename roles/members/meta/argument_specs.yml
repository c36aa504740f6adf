argument_specs:
  main:
    short_description: >-
      Plans and makes the changes of members that the inventory asks for; see [hosts](../../docs/hosts.md)
