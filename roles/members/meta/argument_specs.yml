argument_specs:
  main:
    short_description: >-
      Plans and makes the [changes of members](../../docs/deploying.md#change-the-hosts) that the inventory asks for
