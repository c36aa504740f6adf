argument_specs:
  main:
    short_description: Configure and start the router. The role `cluster` has its settings
    options: {}
