# Compares file times on the host. A handler would be lost if a deploy was interrupted between a file and its restart.
- name: Find files that are newer than the running router
  ask:
    command: |
      unit=tinysns-router
      systemctl is-enabled --quiet $unit || echo disabled
      systemctl is-active --quiet $unit || { echo stopped; exit; }
      started=$(systemctl show --value --timestamp=us+utc --property=ExecMainStartTimestamp $unit)
      set -e
      find /etc/systemd/system/$unit.service -newermt "$started"
      find {{ tinysns_config }} -newermt "$started" \( -name router.toml -o -name router.pem -o -name ca.pem \)
  register: router_newer
  failed_when: router_newer.rc != 0 and not ansible_check_mode

- name: Enable and start the router
  run_units:
    units: [tinysns-router]
    enabled: true
    state: started
  when:
    - router_newer.stdout is search('disabled|stopped')
    - not (ansible_check_mode and router_files.changed)  # with --check, the unit may not exist
