#!/bin/sh
# Runs one host until it is switched off, and boots it again after each reboot (see machine.py).
#
#   supervise.sh DATA CABLES COMMAND...
#
# It runs inside the switch, with the host's disks mounted. DATA: where the data disk is mounted.
# CABLES: words of the form CABLE:BRIDGE. COMMAND: systemd-nspawn. SIGTERM shuts the host down in order.
data=$1 cables=$2
shift 2
rebooted=133  # an exit status of systemd-nspawn

# cgroup v2 passes controllers on only from a group without processes. So this shell and each boot get their own.
group=
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
  group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
  mkdir -p "$group/supervise" && echo 0 > "$group/supervise/cgroup.procs" || exit
  read -r controllers < "$group/cgroup.controllers"
  for controller in $controllers; do
    echo "+$controller" > "$group/cgroup.subtree_control"
  done
fi

trap 'kill $!; wait; exit 0' TERM  # systemd logs any other status as a failure
boot=1
while :; do
  (
    if [ -n "$group" ]; then
      mkdir -p "$group/boot$boot" && echo 0 > "$group/boot$boot/cgroup.procs" || exit
    fi
    exec "$@"
  ) &
  for cable in $cables; do  # systemd-nspawn creates them at each boot
    until ip link set "${cable%:*}" master "${cable#*:}" up 2>/dev/null; do
      kill -0 $! 2>/dev/null || break
      sleep 0.02
    done
  done
  wait $!
  status=$?
  [ $status = $rebooted ] || exit $status

  # The data disk stays mounted, so that a power cut always finds it. Leave it as an unmount would.
  fsfreeze --unfreeze "$data" 2>/dev/null
  sync --file-system "$data"
  [ -z "$group" ] || find "$group/boot$boot" -type d -delete
  boot=$((boot + 1))
done
