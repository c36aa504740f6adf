dependencies:
  - role: tinysns.cluster.cluster
