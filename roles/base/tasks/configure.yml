- name: Write the folders, the client configuration and the login message
  tinysns.cluster.put_files:
    files:
      - {path: "{{ tinysns_config }}", mode: "0755"}
      - {path: "{{ tinysns_data }}", owner: "{{ tinysns_user }}", group: "{{ tinysns_user }}", mode: "0750"}
      - {path: "{{ release_root }}/tinysns", mode: "0755"}
      - path: "{{ tinysns_config }}/client.toml"
        content: |
          # written by ansible
          routers = {{ (tinysns_tls_routers if tinysns_mutual_tls | bool else tinysns_routers) | to_json }}
          {% if tinysns_mutual_tls | bool %}
          ca = "{{ tinysns_config }}/tls/ca.pem"
          {% endif %}
        mode: "0644"
      - path: /etc/update-motd.d/50-tinysns
        content: |
          #!/bin/sh
          # written by ansible
          echo 'Tiny SNS runs here: {{ base_runs | join(", ") }}.'
          echo 'Run `sns status` for the state of the cluster, and `sns why` for recent events on this host.'
        mode: "0755"
