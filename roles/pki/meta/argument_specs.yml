argument_specs:
  main:
    short_description: Create the certificates of the cluster
    options:
      pki_folder:
        type: path
        description: >-
          CA directory on the control machine; for `mine.yml`, `pki/mine` in the checkout, or else next to the inventory
        example: /srv/authority
