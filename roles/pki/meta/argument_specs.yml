argument_specs:
  main:
    short_description: Create and install the certificates of the cluster
    options:
      pki_folder:
        type: path
        description: >-
          Folder of the certificate authority on the control machine; `pki/mine` in the checkout for
          `inventory/mine.yml`
        example: /srv/authority
