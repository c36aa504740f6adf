"""The settings of the lab, from defaults and the environment: its name, folders and addresses."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from .process import LabError

DEFAULT_HOSTS = 4
MAX_HOSTS = 12  # as many as a cluster can have
FIRST_ADDRESS = 11  # h1 is .11 in both networks; .1 is this machine, inside the switch

ENVIRONMENT = """environment:
  LAB_PREFIX    name of the lab, for a second one next to the first (tinysns-lab)
  LAB_STATE     directory for the lab's files; not on overlayfs or NFS (/var/lib/$LAB_PREFIX)
  LAB_BASE      root file system of another lab, to share read-only ($LAB_STATE/base);
                those of other suites are next to it, as $LAB_BASE-trixie
  LAB_SUBNETS   management and service network (10.66.0.0/24,10.67.0.0/24)
  LAB_DATA_MB   size of each host's data disk in MB (2048; the files are sparse)
  LAB_APT       Debian package sources: "deb URL SUITE main", one per line
                (on Debian, this machine's own; else the default mirror of mmdebstrap)"""


@dataclass(frozen=True)
class Host:
    """One host and its addresses."""

    name: str
    management_ip: str  # eth0: SSH, deploys, faults
    service_ip: str  # eth1: clients and the service's own traffic


@dataclass(frozen=True)
class Network:
    """One bridge in the switch, to which every host has a cable."""

    bridge: str
    interface: str  # its name inside the hosts
    subnet: ipaddress.IPv4Network

    @property
    def gateway(self) -> str:
        """This machine's own address in the network, with prefix length."""
        return f"{self.subnet[1]}/{self.subnet.prefixlen}"

    def address(self, number: int) -> str:
        """Return the address of host h<number> in the network."""
        return str(self.subnet[FIRST_ADDRESS + number - 1])


@dataclass(frozen=True)
class Lab:
    """One lab. It belongs to the whole machine, so every clone and every call uses the same one."""

    prefix: str
    state: Path
    base: Path  # the built root file system
    base_is_borrowed: bool  # it belongs to another lab, which builds and removes it
    data_mb: int
    apt_lines: tuple[str, ...]
    management: Network
    service: Network

    @property
    def hosts(self) -> tuple[Host, ...]:
        """All hosts that the lab can have."""
        return tuple(
            Host(f"h{number}", self.management.address(number), self.service.address(number))
            for number in range(1, MAX_HOSTS + 1)
        )

    @property
    def networks(self) -> tuple[Network, Network]:
        return self.management, self.service

    @property
    def switch(self) -> Path:
        """The network namespace that holds both bridges."""
        return Path("/run/netns", self.prefix)

    @property
    def lock_path(self) -> Path:
        """The lock file. It is outside the state folder, so that `purge` cannot remove it while others wait for it."""
        return Path(f"/run/{self.prefix}.lock")

    @property
    def ssh_config(self) -> Path:
        return self.state / "ssh_config"

    @property
    def private_key(self) -> Path:
        return self.state / "id_ed25519"

    def home(self, host: Host) -> Path:
        """Return the folder with everything that the lab keeps for one host."""
        return self.state / "hosts" / host.name

    def machine(self, host: Host) -> str:
        """Return the host's name on this machine, which its nspawn, cgroup and unit use."""
        return f"{self.prefix}-{host.name}"

    def host(self, name: str) -> Host:
        """Return the host with this name. Raises LabError if there is none."""
        for host in self.hosts:
            if host.name == name:
                return host
        raise LabError(f"there is no host {name!r}; there are h1 to h{MAX_HOSTS}")


def from_environment(environment: Mapping[str, str]) -> Lab:
    """Read the settings. Raises LabError for an invalid value."""
    prefix = environment.get("LAB_PREFIX", "tinysns-lab")
    if not re.fullmatch(r"[a-z][a-z0-9-]{0,31}", prefix):
        raise LabError(f"LAB_PREFIX={prefix!r} must be lower case letters, digits and dashes, at most 32")
    state = Path(environment.get("LAB_STATE", f"/var/lib/{prefix}"))
    if not state.is_absolute() or re.search(r"[\s:,\\\"%]", str(state)):
        raise LabError(f"LAB_STATE={str(state)!r} must be an absolute path without blanks, quotes and , : % signs")
    data_mb = environment.get("LAB_DATA_MB", "2048")
    if not data_mb.isdecimal() or int(data_mb) < 32:
        raise LabError(f"LAB_DATA_MB={data_mb!r} must be a whole number of at least 32")
    management, service = _subnets(environment.get("LAB_SUBNETS", "10.66.0.0/24,10.67.0.0/24"))
    return Lab(
        prefix=prefix,
        state=state.resolve(),
        base=Path(environment.get("LAB_BASE", state / "base")).resolve(),
        base_is_borrowed="LAB_BASE" in environment,
        data_mb=int(data_mb),
        apt_lines=tuple(environment.get("LAB_APT", "").splitlines()),
        management=Network("mgmt", "eth0", management),
        service=Network("svc", "eth1", service),
    )


def _subnets(text: str) -> tuple[ipaddress.IPv4Network, ipaddress.IPv4Network]:
    try:
        management, service = (ipaddress.IPv4Network(word.strip()) for word in text.split(","))
    except ValueError as error:
        raise LabError(f"LAB_SUBNETS={text!r} must be two networks, as 10.66.0.0/24,10.67.0.0/24 ({error})") from None
    if management.overlaps(service) or min(management.num_addresses, service.num_addresses) < 32:
        raise LabError(f"LAB_SUBNETS={text!r} must be two different networks of at least 32 addresses each")
    return management, service
