"""Turns new hosts of a lab into plain ones, as a user rents them. Nothing on them is made to fit the service.

Each has Debian 11 with Python 3.9, one network card, one disk, and a user whose sudo asks for a password. As on a
hardened host, a new user gets no group of its own. The last host already has the service user, in the group `users`.
Only the lab's simulated clock stays, because containers cannot set the real one. A boot brings the second card and
disk back.

The lab's switch is the NAT. Commands of `lab/hosts exec` are outside of it, and must call the public addresses.
Its firewall opens only the ports that the docs open to the control machine.
"""

import re
import secrets
import shlex
import subprocess
from pathlib import Path

from tinylab import provision, settings

from tests.docs.pages import ROOT
from tests.lab import own_lab

SUITE = "bullseye"
USER = "admin"
PASSWORD_WORD = secrets.token_hex(8)  # search for this part, which no quoting changes
PASSWORD = f"{PASSWORD_WORD} $it's"
_OUTSIDE = "203.0.113.1/24"
_PACKAGES_OF_THE_LAB = "iputils-ping nftables sqlite3 zstd"


def public_ip(host: settings.Host) -> str:
    return f"{_OUTSIDE.rpartition('.')[0]}.{host.management_ip.rpartition('.')[2]}"


def create(lab: own_lab.Lab, programs: Path, count: int = settings.DEFAULT_HOSTS) -> tuple[settings.Host, ...]:
    """Replace the lab's hosts. Their private address is `management_ip`.

    The folder `programs` gets an `ssh` that reaches the public addresses, has the user's key, and knows the host keys.
    """
    own_lab.build_root_file_systems((SUITE,))
    lab.is_as_deployed = False
    lab.run("down")
    lab.run("up", "--hosts", str(count), "--suites", SUITE)
    hosts = lab.settings.hosts[:count]
    for host in hosts:
        lab.run("ssh", host.name, shlex.join(("sudo", "sh", "-ec", _make_plain(lab.settings, host))))
    lab.run("ssh", hosts[-1].name, "sudo useradd --system --gid users tinysns")
    lab.run("exec", "ip", "address", "add", _OUTSIDE, "dev", lab.settings.service.bridge)
    lab.run("exec", "nft", _nat(lab.settings, hosts))
    _write_ssh(lab.settings, hosts, programs)
    return hosts


def _make_plain(lab: settings.Lab, host: settings.Host) -> str:
    return f"""
ip link delete {lab.service.interface}
ip route add default via {lab.management.subnet[1]}
printf '127.0.0.1 localhost\\n127.0.1.1 {host.name}\\n' > /etc/hosts
umount /srv/data
rmdir /srv/data
dpkg --purge {_PACKAGES_OF_THE_LAB}
useradd --create-home --shell /bin/bash --groups sudo --password {shlex.quote(_password_hash())} {USER}
cp -r ~lab/.ssh ~{USER}
chown -R {USER}: ~{USER}
sed -i 's/^USERGROUPS_ENAB.*/USERGROUPS_ENAB no/' /etc/login.defs
"""


def _password_hash() -> str:
    """Hosts get only the hash, because sudo writes each command into the journal."""
    return subprocess.check_output(("openssl", "passwd", "-6", "-stdin"), input=PASSWORD, text=True).strip()


def _ports_for_control_machine() -> list[str]:
    """Return the ports and ranges that the table "Ports" opens to it, as nft writes them."""
    section = (ROOT / "docs/deploying.md").read_text().partition("### Ports")[2].partition("\n#")[0]
    cells = re.findall(r"(?m)^\| (\d[^|]*) \|[^|]*\|[^|]*control machine", section)
    return [cell.replace(" to ", "-") for cell in cells]


def _nat(lab: settings.Lab, hosts: tuple[settings.Host, ...]) -> str:
    """Return the rules of the NAT and its firewall. Port 22 of the private addresses stays open, for `lab/hosts`."""
    pairs = ", ".join(f"{public_ip(host)} : {host.management_ip}" for host in hosts)
    return f"""table ip cloud {{
  chain private {{
    type filter hook output priority raw
    ip daddr {lab.management.subnet} tcp dport != 22 drop
    ip daddr {_OUTSIDE} tcp dport != {{ {", ".join(_ports_for_control_machine())} }} drop
  }}
  chain public {{
    type nat hook output priority -100
    dnat to ip daddr map {{ {pairs} }}
  }}
}}"""


def _write_ssh(lab: settings.Lab, hosts: tuple[settings.Host, ...], programs: Path) -> None:
    """Only ssh enters the switch: a deploy needs this machine's own network for its downloads."""
    programs.mkdir(exist_ok=True)
    known_hosts, config, ssh = programs / "known_hosts", programs / "ssh_config", programs / "ssh"
    known_hosts.write_text("".join(f"{public_ip(host)} {provision.host_key(lab, host).read_text()}" for host in hosts))
    config.write_text(f"IdentityFile {lab.private_key}\nUserKnownHostsFile {known_hosts}\n")
    ssh.write_text(f'#!/bin/sh\nexec nsenter --net={lab.switch} /usr/bin/ssh -F {config} "$@"\n')
    ssh.chmod(0o755)
    for name in ("scp", "sftp"):  # these do not look for ssh on the PATH
        (programs / name).write_text(f'#!/bin/sh\nexec /usr/bin/{name} -S {ssh} "$@"\n')
        (programs / name).chmod(0o755)
