"""Logs in to a host with paramiko, with the settings that `ssh -G` prints.

paramiko connects only directly, supports only a part of OpenSSH's settings, and trusts only hosts that known_hosts
lists by name. For all other logins, `ssh_command` runs OpenSSH itself.
"""

import contextlib
import shlex
import socket
import subprocess
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import paramiko

from chaos.errors import CannotRun
from chaos.hosts.channel import time_limit
from chaos.hosts.inventory import InventoryHost

_CONNECT_SECONDS = 5.0
_ASK_SECONDS = 10.0
_KEEPALIVE_SECONDS = 5.0
_SILENT_SECONDS = 30.0  # as in ansible.cfg


@dataclass(frozen=True, slots=True)
class SshSettings:
    """The settings that `ssh -G` prints for a host."""

    hostname: str
    port: int
    user: str
    keys: tuple[str, ...]  # only those that exist
    known_hosts: tuple[str, ...]  # only those that exist
    key_alias: str  # the name of the host in the known_hosts files; empty: its own name
    has_revoked_keys: bool
    only_these_keys: bool
    has_proxy: bool  # ProxyCommand or ProxyJump


def ssh_command(host: InventoryHost, *options: str) -> tuple[str, ...]:
    """Return the command line with which Ansible logs in to a host, with more options."""
    words = ["-p", str(host.port)] if host.port else []
    words += ["-l", host.user] if host.user else []
    words += ["-o", f'IdentityFile="{host.key_file}"'] if host.key_file else []
    return ("ssh", *words, *host.ssh_arguments, *options, host.address)


def log_in(host: InventoryHost) -> paramiko.SSHClient:
    """Log in with paramiko, to a host without a proxy. Raises CannotRun."""
    settings = find_settings(host)
    if settings.has_revoked_keys:
        raise CannotRun(f"cannot log in to {host.name} with paramiko: it does not support RevokedHostKeys")
    client = paramiko.SSHClient()
    try:
        for file in settings.known_hosts:
            client.load_system_host_keys(file)
        client.connect(
            settings.key_alias or settings.hostname,
            port=22 if settings.key_alias else settings.port,  # only selects the host key: the socket is connected
            username=settings.user or None,
            password=host.password or None,
            key_filename=list(settings.keys) or None,  # type: ignore[arg-type]  # the stubs lack the list
            allow_agent=not settings.only_these_keys,
            look_for_keys=False,  # `ssh -G` has listed them
            timeout=_CONNECT_SECONDS,
            banner_timeout=_CONNECT_SECONDS,
            auth_timeout=_CONNECT_SECONDS,
            sock=_connect(settings),
        )
    except Exception as e:  # paramiko's errors for unsupported keys and files have no common class
        client.close()
        raise CannotRun(f"cannot log in to {host.name} with paramiko: {str(e) or type(e).__name__}") from e
    if transport := client.get_transport():
        threading.Thread(target=_close_when_silent, args=(transport,), name="keepalive", daemon=True).start()
    return client


def _close_when_silent(transport: paramiko.Transport) -> None:
    """Send keepalives until the connection ends. Those of paramiko itself expect no answer."""
    with contextlib.suppress(paramiko.SSHException, OSError, EOFError):  # the connection has ended
        while transport.is_active():
            time.sleep(_KEEPALIVE_SECONDS)
            with time_limit(_SILENT_SECONDS, transport.close):
                transport.global_request("keepalive@openssh.com")


def find_settings(host: InventoryHost) -> SshSettings:
    """Return the SSH settings of a host. Raises CannotRun if `ssh -G` fails."""
    command = ssh_command(host, "-G")
    try:
        done = subprocess.run(
            command, capture_output=True, errors="replace", timeout=_ASK_SECONDS, stdin=subprocess.DEVNULL
        )
    except (OSError, subprocess.TimeoutExpired) as e:
        raise CannotRun(f"`{shlex.join(command)}` failed: {e}") from e
    if done.returncode:
        raise CannotRun(f"`{shlex.join(command)}` failed: {done.stderr.strip()}")
    return _parse_settings(done.stdout)


def _parse_settings(output: str) -> SshSettings:
    found: dict[str, list[str]] = {}
    for line in output.splitlines():
        key, _, value = line.partition(" ")
        found.setdefault(key, []).append(value)

    def one(key: str) -> str:
        value = found.get(key, [""])[0]
        return "" if value == "none" else value

    known = [path for key in ("userknownhostsfile", "globalknownhostsfile") for path in one(key).split()]
    return SshSettings(
        hostname=one("hostname"),
        port=int(one("port") or 22),
        user=one("user"),
        keys=_existing(found.get("identityfile", [])),
        known_hosts=_existing(known),
        key_alias=one("hostkeyalias"),
        has_revoked_keys=bool(one("revokedhostkeys")),
        only_these_keys=one("identitiesonly") == "yes",
        has_proxy=bool(one("proxycommand") or one("proxyjump")),
    )


def _connect(settings: SshSettings) -> socket.socket:
    sock = socket.create_connection((settings.hostname, settings.port), _CONNECT_SECONDS)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # else each command waits 40 ms for a delayed ACK
    return sock


def _existing(paths: Sequence[str]) -> tuple[str, ...]:
    expanded = (Path(path).expanduser() for path in paths)
    return tuple(str(path) for path in expanded if path.exists())
