"""Manages the switch: one network namespace that contains both networks as bridges.

The hosts' addresses exist only there, so they cannot conflict with this machine's own network.
"""

from __future__ import annotations

import ctypes
import os
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import TypeVar

from .process import LabError, run, succeeds, wait_until
from .settings import Host, Lab, Network

CLONE_NEWNET = 0x40000000
CABLE_SECONDS = 30.0

Result = TypeVar("Result")


def inside(lab: Lab, work: Callable[[], Result]) -> Result:
    """Run `work` in a thread inside the switch, and return its result.

    setns affects only the calling thread, and a socket stays in the namespace in which it was created. Raises OSError
    if there is no switch, and the errors of `work`.
    """

    def enter_and_work() -> Result:
        with open(lab.switch) as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), f"cannot enter {lab.switch}")
        return work()

    with ThreadPoolExecutor(1) as thread:
        return thread.submit(enter_and_work).result()


def exists(lab: Lab) -> bool:
    """Check whether the switch is complete: `create` adds the address of the service network last."""
    shown = run("ip", "-n", lab.prefix, "-o", "address", "show", lab.service.bridge, check=False).stdout
    return f" {lab.service.gateway} " in shown


def create(lab: Lab) -> None:
    """Create the switch. If a killed call may have left a part of it, call `remove` first."""
    run("ip", "netns", "add", lab.prefix)
    run("ip", "-n", lab.prefix, "link", "set", "lo", "up")
    for network in lab.networks:
        run("ip", "-n", lab.prefix, "link", "add", network.bridge, "type", "bridge", "forward_delay", "0")
        run("ip", "-n", lab.prefix, "link", "set", network.bridge, "up")
        run("ip", "-n", lab.prefix, "address", "add", network.gateway, "dev", network.bridge)


def remove(lab: Lab) -> None:
    """Remove the switch, complete or not."""
    if os.path.lexists(lab.switch):
        run("ip", "netns", "delete", lab.prefix)


def cable(host: Host, network: Network) -> str:
    """Return the name of the switch's end of a host's cable."""
    return f"{host.name}-{network.bridge}"


def wait_for_cables(lab: Lab, host: Host) -> None:
    """Wait until a starting host has its cables. Its supervisor connects them to the bridges (supervise.sh)."""
    for network in lab.networks:
        command = ("ip", "-n", lab.prefix, "link", "show", cable(host, network))
        if not wait_until(partial(succeeds, *command), CABLE_SECONDS):
            raise LabError(f"{host.name} has no network interface; see {lab.home(host)}/console.log")


def unplug(lab: Lab, hosts: Sequence[Host]) -> None:
    """Disconnect the hosts' cables at the switch, so that not even a FIN or RST of a host gets through."""
    lines = "".join(f"link set {cable(host, network)} down\n" for host in hosts for network in lab.networks)
    run("sh", "-c", 'printf %s "$1" | ip -n "$0" -force -batch -', lab.prefix, lines, check=False)
