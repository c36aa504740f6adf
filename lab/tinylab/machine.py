"""Starts and stops hosts, and cuts their power.

A host's *supervisor* is the process that lasts until the host is off, also through reboots. It runs supervise.sh, which
starts systemd-nspawn. Both have the options of systemd-nspawn in their command line, and the lab finds them by these.
A pid file could be missing or outdated.
"""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from . import cgroups, disks, network, provision, ssh
from .process import LabError, command_line, run, succeeds, wait_ended, wait_until
from .settings import Host, Lab

SUPERVISE = Path(__file__).with_name("supervise.sh")
SHUTDOWN_SECONDS = 20.0
KILL_SECONDS = 5.0
STUCK_SECONDS = 60.0  # a busy machine needs long to free a host's memory; after this time, the host is stuck


def supervisor(lab: Lab, host: Host) -> int | None:
    """Return the process id of the host's supervisor, or of the process that becomes it; None if the host is off.

    Raises LabError if the host was started with another LAB_STATE, because its disks are elsewhere.
    """
    parents = _processes(lab, host)
    return next((pid for pid, parent in parents.items() if parent not in parents), None)


def init(lab: Lab, host: Host) -> int | None:
    """Return the process id, on this machine, of the host's PID 1; None if the host is off, or between two boots."""
    for pid in _processes(lab, host):
        with suppress(OSError):  # the process has ended
            for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
                if os.readlink(f"/proc/{child}/ns/pid") != os.readlink(f"/proc/{pid}/ns/pid"):
                    return int(child)
    return None


def _processes(lab: Lab, host: Host) -> dict[int, int]:
    """Return the ids of the processes that run the host from outside, each with the id of its parent."""
    root = f"--directory={disks.root(lab, host)}".encode()
    parents = {}
    for process in Path("/proc").iterdir():
        if not process.name.isdigit():
            continue
        with suppress(OSError):  # the process has ended
            words = command_line(process)
            if f"--machine={lab.machine(host)}".encode() not in words:
                continue
            if root not in words:
                raise LabError(f"{host.name} runs with another LAB_STATE than {lab.state}: set it as it was for `up`")
            parents[int(process.name)] = int((process / "stat").read_text().rpartition(") ")[2].split()[1])
    return parents


def console_log(lab: Lab, host: Host) -> Path:
    return lab.home(host) / "console.log"


def start(lab: Lab, host: Host) -> None:
    """Boot the host unless it runs. Return once it has its cables, before it answers."""
    if provision.is_ready(lab, host) and init(lab, host) and not _ending(lab, host).exists():
        return
    stop(lab, host)  # removes what a killed `up` or `down`, or a poweroff of the host, has left
    disks.create(lab, host)
    if not provision.is_ready(lab, host):
        provision.provision(lab, host)
    shutil.copyfile(SUPERVISE, lab.home(host) / SUPERVISE.name)  # the clone could change while the host runs
    if cgroups.SYSTEMD:
        _run_as_unit(lab, host)
    else:
        _run_detached(lab, host)
    network.wait_for_cables(lab, host)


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
        _end_processes(lab, host)
    if cgroups.SYSTEMD:  # frees the unit's name for the next start
        succeeds("systemctl", "stop", lab.machine(host))
    disks.wait_released(lab, host)
    cgroups.remove(lab, host)
    with suppress(OSError):  # nspawn leaves it behind when it is killed
        os.rmdir(f"/run/systemd/nspawn/propagate/{lab.machine(host)}")
    if _ending(lab, host).exists():
        _ending(lab, host).unlink()


def _end_processes(lab: Lab, host: Host) -> None:
    """Kill the host's PID 1, after which all others end. Repeat it, because a host that reboots gets a new one."""

    def is_off_after_killing(*pids: int | None) -> bool:
        for pid in pids:
            _kill(pid)
        return not _processes(lab, host)

    if wait_until(lambda: is_off_after_killing(init(lab, host)), KILL_SECONDS):
        return
    if not wait_until(lambda: is_off_after_killing(init(lab, host), *_processes(lab, host)), STUCK_SECONDS):
        raise LabError(f"{host.name} does not end: process {supervisor(lab, host)} is stuck; see `dmesg`")


def _ending(lab: Lab, host: Host) -> Path:
    """Return the path of a file that exists while the host's power is being cut."""
    return lab.home(host) / "ending"


def _kill(pid: int | None) -> None:
    if pid is not None:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def _command(lab: Lab, host: Host) -> list[str]:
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
    plugs = " ".join(f"{network.cable(host, net)}:{net.bridge}" for net in lab.networks)
    supervise = ["sh", str(lab.home(host) / SUPERVISE.name), str(disks.data(lab, host)), plugs]
    return ["nsenter", f"--net={lab.switch}", *disks.mounted(lab, host, [*supervise, *nspawn])]


def _run_as_unit(lab: Lab, host: Host) -> None:
    log = console_log(lab, host)
    streams = (f"Standard{stream}=append:{log}" for stream in ("Output", "Error"))
    settings = ("Delegate=yes", "KillMode=mixed", "TasksMax=16384", *streams)
    properties = (f"--property={setting}" for setting in settings)
    run("systemd-run", "--quiet", "--collect", f"--unit={lab.machine(host)}", *properties, "--", *_command(lab, host))


def _run_detached(lab: Lab, host: Host) -> None:
    groups = cgroups.create(lab, host)

    def enter_groups() -> None:
        for group in groups:
            (group / "cgroup.procs").write_text("0")

    with open(console_log(lab, host), "a") as log:
        # The host outlives this process, so it must not inherit open files, above all not the lab's lock.
        subprocess.Popen(
            _command(lab, host),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            close_fds=True,
            preexec_fn=enter_groups,
            start_new_session=True,
        )
