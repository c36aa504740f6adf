# Compares file times on the host. A handler would be lost if a deploy was interrupted between a file and its restart.
- name: Find files that are newer than the running processes
  ask:
    command: |
      unit=tinysns-slave
      systemctl is-enabled --quiet $unit || echo disabled
      systemctl is-active --quiet $unit || { echo stopped; exit; }
      started=$(systemctl show --value --timestamp=us+utc --property=ExecMainStartTimestamp $unit)
      set -e
      find /etc/systemd/system/$unit.service -newermt "$started"
      cd {{ tinysns_config }}
      find . -newermt "$started" \( -name slave.toml -o -name '*.pem' \)
      lock=/run/{{ tinysns_runtime }}/master.lock  # missing if tinysns_runtime has changed; the unit is newer then
      [ ! -e $lock ] || find . -newer $lock \( -name master.toml -o -name '*.pem' \)
  register: slave_newer
  failed_when: slave_newer.rc != 0 and not ansible_check_mode
