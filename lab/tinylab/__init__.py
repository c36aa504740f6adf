"""The lab: systemd-nspawn hosts on one machine, with two networks and a data disk each. Standard library only."""
