"""Starts and stops hosts, and cuts their power.

A host is found by the command line of its systemd-nspawn. A pid file could be missing or outdated.
"""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from . import cgroups, disks, network, provision, ssh
from .process import LabError, command_line, run, succeeds, wait_ended
from .settings import Host, Lab

SHUTDOWN_SECONDS = 20.0
KILL_SECONDS = 5.0
STUCK_SECONDS = 60.0  # a busy machine needs long to free a host's memory; after this time, the host is stuck


def supervisor(lab: Lab, host: Host) -> int | None:
    """Return the process id of the host's systemd-nspawn, or of the process that becomes it; None if the host is off.

    Raises LabError if the host was started with another LAB_STATE, because its disks are elsewhere.
    """
    root = f"--directory={disks.root(lab, host)}".encode()
    for process in Path("/proc").iterdir():
        if not process.name.isdigit():
            continue
        with suppress(OSError):  # the process has ended
            words = command_line(process)
            if f"--machine={lab.machine(host)}".encode() not in words:
                continue
            if root not in words:
                raise LabError(f"{host.name} runs with another LAB_STATE than {lab.state}: set it as it was for `up`")
            return int(process.name)
    return None


def init(lab: Lab, host: Host) -> int | None:
    """Return the process id, on this machine, of the host's PID 1; None if the host is off."""
    pid = supervisor(lab, host)
    with suppress(OSError):  # the process has ended
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        return int(children[0]) if children else None
    return None


def console_log(lab: Lab, host: Host) -> Path:
    return lab.home(host) / "console.log"


def start(lab: Lab, host: Host) -> None:
    """Boot the host unless it runs. Return once its cables are plugged in, before it answers."""
    if provision.is_ready(lab, host) and init(lab, host) and not _ending(lab, host).exists():
        network.plug(lab, host)
        return
    stop(lab, host)  # removes what a killed `up` or `down`, or a poweroff of the host, has left
    disks.create(lab, host)
    if not provision.is_ready(lab, host):
        provision.provision(lab, host)
    if cgroups.SYSTEMD:
        _run_as_unit(lab, host)
    else:
        _run_detached(lab, host)
    network.plug(lab, host)


def kill_all(lab: Lab, hosts: Sequence[Host]) -> None:
    """Kill several hosts at once, so that `stop` need not wait for each of them."""
    for host in hosts:
        if pid := supervisor(lab, host):
            disks.thaw(lab, host, pid)
            _kill(init(lab, host))


def shut_down(lab: Lab, host: Host) -> None:
    """Shut the host down in order: its own systemd first stops everything."""
    ssh.hang_up(lab, host)
    if pid := supervisor(lab, host):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)
        wait_ended(pid, SHUTDOWN_SECONDS)
    stop(lab, host)


def cut_power(lab: Lab, hosts: Sequence[Host]) -> None:
    """Cut the hosts' power: peers receive no FIN or RST, and the data disks lose what was not written yet."""
    running = {host: pid for host in hosts if (pid := supervisor(lab, host))}
    for host in hosts:
        _ending(lab, host).touch()  # if this process is killed, `start` must not keep a host without a disk
    network.unplug(lab, hosts)  # first, so that the ending processes cannot close their connections
    disks.cut(lab, running)
    kill_all(lab, hosts)
    for host in hosts:
        stop(lab, host)


def stop(lab: Lab, host: Host) -> None:
    """End the host, even if it is only half started. Its disks stay, unmounted."""
    ssh.hang_up(lab, host)
    if pid := supervisor(lab, host):
        disks.thaw(lab, host, pid)
        _kill(init(lab, host))  # ends everything in the host, then its nspawn
        if not wait_ended(pid, KILL_SECONDS):
            _kill(pid)
            if not wait_ended(pid, STUCK_SECONDS):
                raise LabError(f"{host.name} does not end: its nspawn, process {pid}, is stuck; see `dmesg`")
    if cgroups.SYSTEMD:  # frees the unit's name for the next start
        succeeds("systemctl", "stop", lab.machine(host))
    disks.wait_released(lab, host)
    cgroups.remove(lab, host)
    with suppress(OSError):  # nspawn leaves it behind when it is killed
        os.rmdir(f"/run/systemd/nspawn/propagate/{lab.machine(host)}")
    _ending(lab, host).unlink(missing_ok=True)


def _ending(lab: Lab, host: Host) -> Path:
    """Return the path of a file that exists while the host's power is being cut."""
    return lab.home(host) / "ending"


def _kill(pid: int | None) -> None:
    if pid is not None:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def _nspawn(lab: Lab, host: Host) -> list[str]:
    """Return the command that runs the host.

    It starts inside the switch, so that the other ends of the host's cables appear there, beside the bridges.
    """
    cables = [f"--network-veth-extra={network.cable(host, net)}:{net.interface}" for net in lab.networks]
    # cgroup v1 without systemd: lab-init makes the resource controllers writable, then becomes systemd (rootfs.sh)
    boot = ["--boot"] if cgroups.UNIFIED or cgroups.SYSTEMD else ["/usr/local/sbin/lab-init"]
    nspawn = [
        "systemd-nspawn",
        "--quiet",
        "--register=no",
        "--keep-unit",
        f"--machine={lab.machine(host)}",
        f"--hostname={host.name}",
        f"--directory={disks.root(lab, host)}",
        f"--bind={disks.data(lab, host)}:/srv/data",
        "--private-network",
        *cables,
        "--resolv-conf=off",
        "--timezone=off",
        "--link-journal=no",
        "--console=read-only",
        "--kill-signal=SIGRTMIN+3",
        *boot,
    ]
    return ["nsenter", f"--net={lab.switch}", *disks.mounted(lab, host, nspawn)]


def _run_as_unit(lab: Lab, host: Host) -> None:
    log = console_log(lab, host)
    streams = (f"Standard{stream}=append:{log}" for stream in ("Output", "Error"))
    settings = ("Delegate=yes", "KillMode=mixed", "TasksMax=16384", *streams)
    properties = (f"--property={setting}" for setting in settings)
    run("systemd-run", "--quiet", "--collect", f"--unit={lab.machine(host)}", *properties, "--", *_nspawn(lab, host))


def _run_detached(lab: Lab, host: Host) -> None:
    groups = cgroups.create(lab, host)

    def enter_groups() -> None:
        for group in groups:
            (group / "cgroup.procs").write_text("0")

    with open(console_log(lab, host), "a") as log:
        # The host outlives this process, so it must not inherit open files, above all not the lab's lock.
        subprocess.Popen(
            _nspawn(lab, host),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            close_fds=True,
            preexec_fn=enter_groups,
            start_new_session=True,
        )
