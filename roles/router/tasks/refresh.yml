- name: Restart the router  # cuts off its course clients; returns when the router is ready
  tinysns.cluster.run_units:
    units: [tinysns-router]
    state: restarted
  when: router_compared.stdout is search('outdated:')
