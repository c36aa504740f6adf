argument_specs:
  main:
    short_description: >-
      Plan and apply the [membership changes](../../docs/deploying.md#change-the-hosts) that the inventory asks for
