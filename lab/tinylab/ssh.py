"""Connects to the hosts by SSH, with the lab's own key and ssh_config."""

from __future__ import annotations

import shutil
import socket
from pathlib import Path

from . import network, provision
from .process import run, succeeds
from .settings import Host, Lab

DIAL = Path(__file__).resolve().parent / "dial.py"
USER = "lab"
PORT = 22
CONNECT_SECONDS = 0.3
BANNER_SECONDS = 5.0  # sshd has to start a process first
GREETING = b"SSH-2.0-"

# Ansible and sns-chaos connect by address. They get only what it takes to log in, as with a user's own hosts.
# `lab/hosts ssh` connects by name, and keeps its connection. The lab closes it when it stops the host.
# Only commands outside the switch need the proxy. Under `lab/hosts exec`, sns-chaos therefore logs in with paramiko.
CONFIG = """\
Host h*
  ControlMaster auto
  ControlPath {state}/connections/%h-%p-%r
  ControlPersist 60s
  ServerAliveInterval 2
  ServerAliveCountMax 3
Host *
  User {user}
  IdentityFile {key}
  IdentitiesOnly yes
  UserKnownHostsFile {state}/known_hosts
  StrictHostKeyChecking yes
Match !exec "/usr/bin/test /proc/self/ns/net -ef {switch}"
  ProxyCommand /usr/bin/python3 -ISE {state}/dial.py {switch} %h %p
  ProxyUseFdpass yes
"""


def make_key(lab: Lab) -> None:
    """Create the key for all hosts. The public half is written last, so if it exists, the key is complete."""
    public = lab.private_key.with_suffix(".pub")
    if not public.exists():
        lab.private_key.unlink(missing_ok=True)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", lab.prefix, "-f", lab.private_key)


def write_files(lab: Lab, hosts: tuple[Host, ...]) -> None:
    """Write ssh_config and the files that it names. None is in a clone, which could be deleted while the lab runs."""
    (lab.state / "connections").mkdir(mode=0o700, exist_ok=True)
    shutil.copyfile(DIAL, lab.state / "dial.py.new")
    (lab.state / "dial.py.new").rename(lab.state / "dial.py")
    keys = (f"{host.name},{host.management_ip} {provision.host_key(lab, host).read_text()}" for host in hosts)
    _replace(lab.state / "known_hosts", "".join(keys))
    names = "".join(f"Host {host.name} {host.management_ip}\n  HostName {host.management_ip}\n" for host in hosts)
    _replace(lab.ssh_config, names + CONFIG.format(user=USER, key=lab.private_key, state=lab.state, switch=lab.switch))


def command(lab: Lab, host: Host, words: list[str]) -> list[str]:
    """Return the ssh command line for a host."""
    return ["ssh", "-F", str(lab.ssh_config), host.name, *words]


def answers(lab: Lab, host: Host) -> bool:
    """Check whether the host's sshd sends its greeting."""

    def greeting() -> bytes:
        with socket.create_connection((host.management_ip, PORT), CONNECT_SECONDS) as connection:
            connection.settimeout(BANNER_SECONDS)
            return connection.recv(len(GREETING))

    try:
        return network.inside(lab, greeting) == GREETING
    except OSError:  # no switch, no host, no sshd yet: it does not answer
        return False


def hang_up(lab: Lab, host: Host) -> None:
    """Close the kept connection of `lab/hosts ssh` to a host, which would hang after its end."""
    _close(lab, f"{host.management_ip}-*")


def hang_up_all(lab: Lab) -> None:
    """Close all kept connections before the switch is removed. The inventories put those of Ansible here too."""
    _close(lab, "*")


def _close(lab: Lab, pattern: str) -> None:
    for control in filter(Path.is_socket, (lab.state / "connections").glob(pattern)):
        succeeds("ssh", "-O", "exit", "-o", f"ControlPath={control}", "lab")
        control.unlink(missing_ok=True)


def _replace(path: Path, text: str) -> None:
    new = path.with_name(f"{path.name}.new")
    new.write_text(text)
    new.rename(path)
