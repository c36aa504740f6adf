"""Check the network interface of this host's service address. While it is down, all other hosts seem to be down."""

import json
import shlex
import tomllib
from pathlib import Path

from tinysns.cli.units import output_of
from tinysns.domain.problems import Code, Problem, problem


def of_own_interface(config: Path) -> Problem | None:
    """Return a problem if that interface is down or has no carrier. `config`: the folder with this host's settings."""
    if not (ip := _service_ip(config)):
        return None
    flags = _flags_of_interfaces_with(ip)
    if not flags or any("UP" in its and "NO-CARRIER" not in its for its in flags.values()):
        return None
    name = next(iter(flags))
    subject, interface = f"this host's network interface {name} ({ip})", shlex.quote(name)
    if "UP" in flags[name]:
        return problem(Code.NO_CARRIER, f"{subject} has no carrier, so it reaches no other host", interface=interface)
    return problem(Code.INTERFACE_DOWN, f"{subject} is down, so it reaches no other host", interface=interface)


def _service_ip(config: Path) -> str:
    """Return an empty string on a machine that is not a host, or if this user cannot read the settings."""
    for file in (config / "slave.toml", config / "router.toml"):
        try:
            return str(tomllib.loads(file.read_text())["listen"]).rpartition(":")[0]
        except (OSError, ValueError, KeyError):
            continue
    return ""


def _flags_of_interfaces_with(ip: str) -> dict[str, list[str]]:
    try:
        listed = json.loads(output_of("ip", "-json", "address", "show"))
    except ValueError:  # iproute2 is missing
        return {}
    return {one["ifname"]: one["flags"] for one in listed if any(a.get("local") == ip for a in one["addr_info"])}
