"""Connects to a host as OpenSSH does, with the settings that `ssh -G` prints.

This supports everything in ~/.ssh/config, such as Include, Match and ProxyJump. Any host that Ansible reaches can
therefore be reached. The connected socket is passed to paramiko.
"""

import itertools
import re
import shlex
import socket
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import paramiko

from chaos.errors import CannotRun
from chaos.inventory import Host

_CONNECT_SECONDS = 5.0
_ASK_SECONDS = 10.0
_DIAL_SECONDS = 10.0

Socket = socket.socket | paramiko.ProxyCommand


@dataclass(frozen=True, slots=True)
class Way:
    """The settings that `ssh -G` prints for a host."""

    hostname: str
    port: int
    user: str
    keys: tuple[str, ...]  # only those that exist
    known_hosts: tuple[str, ...]  # only those that exist
    key_alias: str  # the name of the host in the known_hosts files; empty: its own name
    trusts_new_keys: bool
    only_these_keys: bool
    proxy: str  # a command that connects; empty: connect directly
    proxy_passes_socket: bool  # the command passes a connected socket, and ends


def find_way(host: Host) -> Way:
    """Return the SSH settings of a host. Raises CannotRun if `ssh -G` fails."""
    words = list(host.ssh_arguments)
    words += ["-o", f"Port={host.port}"] if host.port else []
    words += ["-o", f"User={host.user}"] if host.user else []
    words += ["-o", f"IdentityFile={host.key_file}"] if host.key_file else []
    command = ("ssh", "-G", *words, host.address)
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=_ASK_SECONDS, stdin=subprocess.DEVNULL)
    except (OSError, subprocess.TimeoutExpired) as e:
        raise CannotRun(f"`{shlex.join(command)}` cannot be asked for the way to {host.name}: {e}") from e
    if done.returncode:
        raise CannotRun(f"`{shlex.join(command)}` knows no way to {host.name}: {done.stderr.strip()}")
    return read_way(done.stdout, host.ssh_arguments)


def read_way(output: str, arguments: Sequence[str] = ()) -> Way:
    """Parse the output of `ssh -G`. `arguments`: more options for ssh, of which a jump host needs some."""
    found: dict[str, list[str]] = {}
    for line in output.splitlines():
        key, _, value = line.partition(" ")
        found.setdefault(key, []).append(value)

    def one(key: str) -> str:
        value = found.get(key, [""])[0]
        return "" if value == "none" else value

    hostname, port, user = one("hostname"), int(one("port") or 22), one("user")
    proxy = one("proxycommand") or _jump(one("proxyjump"), arguments)
    for token, value in (("%h", hostname), ("%p", str(port)), ("%r", user), ("%n", hostname), ("%%", "%")):
        proxy = proxy.replace(token, value)
    known = [path for key in ("userknownhostsfile", "globalknownhostsfile") for path in shlex.split(one(key))]
    return Way(
        hostname=hostname,
        port=port,
        user=user,
        keys=_existing(found.get("identityfile", [])),
        known_hosts=_existing(known),
        key_alias=one("hostkeyalias"),
        trusts_new_keys=one("stricthostkeychecking") in ("no", "off", "false", "accept-new"),
        only_these_keys=one("identitiesonly") == "yes",
        proxy=proxy,
        proxy_passes_socket=one("proxyusefdpass") == "yes",
    )


def connect(way: Way) -> Socket:
    """Connect to the sshd of a host. Raises OSError, with the message of the proxy command if there is one."""
    if not way.proxy:
        sock = socket.create_connection((way.hostname, way.port), _CONNECT_SECONDS)
    elif way.proxy_passes_socket:
        sock = _passed_socket(way.proxy)
    else:
        return paramiko.ProxyCommand(shlex.join(("sh", "-c", f"exec {way.proxy}")))
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # else each command waits 40 ms for a delayed ACK
    return sock


def _passed_socket(proxy: str) -> socket.socket:
    """Return the socket that the proxy command passes; see ProxyUseFdpass in ssh_config(5)."""
    ours, theirs = socket.socketpair()
    with ours, theirs:
        command, end = ("sh", "-c", f"exec {proxy}"), theirs.fileno()
        done = subprocess.run(command, stdin=end, stdout=end, stderr=subprocess.PIPE, timeout=_DIAL_SECONDS)
        theirs.close()
        _, descriptors, _, _ = socket.recv_fds(ours, 1, 1)
    if not descriptors:
        raise OSError(done.stderr.decode(errors="replace").strip() or f"`{proxy}` handed no connection over")
    return socket.socket(fileno=descriptors[0])


def _jump(hops: str, arguments: Sequence[str]) -> str:
    """Turn a ProxyJump into a ProxyCommand, as ssh does."""
    if not hops:
        return ""
    *before, last = hops.split(",")
    # Jump hosts use the same configuration file. All other options are only for the target host.
    config = [word for pair in itertools.pairwise(arguments) if pair[0] == "-F" for word in pair]
    through = ["-J", ",".join(before)] if before else []
    return shlex.join(("ssh", *config, *through, "-W", "[%h]:%p", re.sub("^(?!ssh://)", "ssh://", last)))


def _existing(paths: Sequence[str]) -> tuple[str, ...]:
    expanded = (Path(path).expanduser() for path in paths)
    return tuple(str(path) for path in expanded if path.exists())
