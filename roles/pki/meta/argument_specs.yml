argument_specs:
  main:
    short_description: Create the certificates of the cluster
    options:
      pki_folder:
        type: path
        description: >-
          Folder of the certificate authority on the control machine; for `mine.yml`, it is `pki/mine` in the checkout,
          or else beside the inventory
        example: /srv/authority
