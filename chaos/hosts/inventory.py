"""Reads the hosts of the cluster from an Ansible inventory.

Ansible itself evaluates it, in a debug task. `ansible-inventory --list` would not evaluate templates.
"""

import base64
import json
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path

import jinja2
import jinja2.nodes
import msgspec

from chaos.errors import CannotRun
from chaos.hosts.ansible_cli import query, reason
from chaos.hosts.passwords import Passwords, get_passwords

ANY = "any"
_OTHER_PORTS = {
    "master_peer_port": 3013,
    "router_inner_port": 3014,
    "master_inner_port": 3015,
    "router_tls_port": 3016,
    "master_tls_port": 3017,
}


def _ssh_option(name: str, variable: str = "", then: str = "default('', true)") -> str:
    """Return a template for an option of Ansible's ssh plugin: from one of its two variables, else from ansible.cfg."""
    configured = f"lookup('config', '{name}', plugin_type='connection', plugin_name='ssh')"  # evaluates no templates
    variable = variable or name
    return f"{{{{ ansible_ssh_{variable} | default(ansible_{variable}) | default({configured}) | {then} }}}}"


def _password(first: str, *others: str) -> str:
    """Return a template for the first value that is defined. Base64 keeps Ansible from converting it."""
    defaults = "".join(f" | default({other})" for other in others)
    return f"{{{{ {first}{defaults} | default('', true) | string | b64encode }}}}"


_SUDO_PASSWORD = "lookup('config', 'become_pass', plugin_type='become', plugin_name='sudo')"
_PASSWORDS = {
    "password": _password("ansible_ssh_password", "ansible_ssh_pass", "ansible_password"),
    "become_password": _password("ansible_sudo_pass", "ansible_become_pass", "ansible_become_password", _SUDO_PASSWORD),
}
_ANSIBLES_PYTHON = "ansible_python_interpreter | default('') | regex_search('^/[^ ]+$')"  # not a word such as `auto`
_MASTERS = "(groups['masters'] | default([]) + groups['readers'] | default([]))"
_FACTS = {
    "name": "{{ inventory_hostname }}",
    "groups": "{{ group_names }}",
    "rank": f"{{{{ {_MASTERS}.index(inventory_hostname) + 1 if inventory_hostname in {_MASTERS} else 0 }}}}",
    "address": "{{ ansible_ssh_host | default(ansible_host) | default(inventory_hostname) }}",
    "port": _ssh_option("port", then="default(0, true)"),
    "user": _ssh_option("remote_user", "user"),
    "key_file": _ssh_option("private_key_file"),
    "ssh_arguments": _ssh_option("host_key_checking", then="bool | ternary('', '-o StrictHostKeyChecking=no ')")
    + " ".join(map(_ssh_option, ("ssh_args", "ssh_common_args", "ssh_extra_args"))),
    "service_ip": "{{ service_ip | default(ansible_host) | default(inventory_hostname) }}",
    "public_ip": "{{ service_public_ip | default('', true) }}",
    "is_local": "{{ (ansible_connection | default('ssh')).split('.')[-1] == 'local' }}",
    "master_port": "{{ master_port | default(3011) }}",
    "slave_port": "{{ slave_port | default(3012) }}",
    "router_port": "{{ router_port | default(3010) }}",
    "other_ports": " ".join(f"{{{{ {name} | default({port}) }}}}" for name, port in _OTHER_PORTS.items()),
    "service_user": "{{ tinysns_user | default('tinysns') }}",
    "python": f"{{{{ tinysns_python | default({_ANSIBLES_PYTHON}, true) | default('/usr/bin/python3', true) }}}}",
    "data": "{{ tinysns_data | default('/srv/data/tinysns') }}",
    "power_off": "{{ power_off | default('') }}",
    "power_off_all": "{{ power_off_all | default('') }}",
    "power_on": "{{ power_on | default('') }}",
    "allowed_cluster": "{{ chaos_cluster | default('') }}",
}
_NAMES = jinja2.Environment().parse("".join((_FACTS | _PASSWORDS).values())).find_all(jinja2.nodes.Name)
# `default` takes a variable for an absent one if its value cannot be evaluated. This template lists such variables.
_UNEVALUATED = "{% set given = query('varnames', '.') %}" + " ".join(
    f"{{{{ '{name}' if '{name}' in given and {name} is undefined else '' }}}}"
    for name in sorted({node.name for node in _NAMES})
)
_UNDEFINED = re.compile(r"'([^']+)' is undefined|has no attribute '([^']+)'")
_RESULT = re.compile(r"^(\S+) \| (\w+!?) => ", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class InventoryHost:
    """One host: how to reach it by SSH, and where its processes listen."""

    name: str
    groups: frozenset[str]
    rank: int  # position among the masters, from 1; 0: has no master
    address: str  # for SSH
    service_ip: str
    master_port: int
    slave_port: int
    router_port: int
    service_user: str = ""  # name or number
    port: int = 0  # for SSH; 0: from the SSH configuration
    user: str = ""  # empty: from the SSH configuration
    key_file: str = ""  # empty: from the SSH configuration
    ssh_arguments: tuple[str, ...] = ()  # more options for ssh
    data: str = "/srv/data/tinysns"  # the data folder of its master
    power_off: str = ""  # a command on this machine that switches the host off; empty: none
    power_off_all: str = ""  # one that switches all masters' hosts off at one instant; empty: none
    power_on: str = ""
    allowed_cluster: str = ANY  # the id of the cluster in which faults are allowed
    playground: str = ""  # the folder of the local cluster that it belongs to; empty: a real host
    other_ports: tuple[int, ...] = tuple(_OTHER_PORTS.values())  # of the service; the runner does not call them
    python: str = sys.executable  # for the runner's scripts; 3.9 or newer
    public_ip: str = ""  # outside a NAT; empty: none
    called_ip: str = ""  # where the runner and its clients call the service; empty: at service_ip
    is_local: bool = False  # it is this machine, and needs no SSH
    password: str = field(default="", repr=False)  # for SSH
    become_password: str = field(default="", repr=False)  # for sudo

    @property
    def service_ports(self) -> tuple[int, ...]:
        """All ports of the service, except those for metrics."""
        return (self.router_port, self.master_port, self.slave_port, *self.other_ports)

    @property
    def master(self) -> str:
        """The address of its master, as "address:port"."""
        return f"{self.called_ip or self.service_ip}:{self.master_port}"

    @property
    def slave(self) -> str:
        """The address of its slave."""
        return f"{self.called_ip or self.service_ip}:{self.slave_port}"

    @property
    def router(self) -> str:
        """The address of its router or backup router."""
        return f"{self.called_ip or self.service_ip}:{self.router_port}"


@dataclass(frozen=True, slots=True)
class Inventory:
    """All hosts of an inventory: voters, then readers, then those with only a router."""

    path: Path
    hosts: tuple[InventoryHost, ...]
    passwords: Passwords = field(default_factory=Passwords)  # those that Ansible needs besides the inventory
    options: tuple[str, ...] = ()  # those of sns-chaos that gave access to the cluster

    @property
    def masters(self) -> tuple[InventoryHost, ...]:
        """The hosts that have a master, with or without a vote."""
        return (*self.voters, *self.readers)

    @property
    def voters(self) -> tuple[InventoryHost, ...]:
        return tuple(host for host in self.hosts if "masters" in host.groups)

    @property
    def readers(self) -> tuple[InventoryHost, ...]:
        return tuple(host for host in self.hosts if "readers" in host.groups and "masters" not in host.groups)

    @property
    def routers(self) -> tuple[InventoryHost, ...]:
        return tuple(host for host in self.hosts if "router" in host.groups)

    @property
    def backup_routers(self) -> tuple[InventoryHost, ...]:
        """The hosts whose slaves are backup routers."""
        return tuple(host for host in self.voters if host not in self.routers)

    @property
    def router_addresses(self) -> tuple[str, ...]:
        """The addresses at which clients ask for a route: the router first, then the backup routers."""
        return tuple(host.router for host in (*self.routers, *self.backup_routers))

    @property
    def is_playground(self) -> bool:
        return any(host.playground for host in self.hosts)

    def host(self, name: str) -> InventoryHost:
        """Return the host with this name. Raises KeyError."""
        return {host.name: host for host in self.hosts}[name]


def read_inventory(path: Path, ask_pass: bool = False, ask_become_pass: bool = False, allow: str = "") -> Inventory:
    """Read an inventory with Ansible. The other arguments are options of sns-chaos. Raises CannotRun."""
    if not path.exists():
        raise CannotRun(f"there is no inventory {path}; name one with --inventory (four-hosts.example.yml shows how)")
    passwords = get_passwords(ask_pass, ask_become_pass)

    def evaluate(hosts: str, message: object) -> "subprocess.CompletedProcess[str]":
        task = ("-m", "ansible.builtin.debug", "-a", json.dumps({"msg": message}))
        with Passwords(vault=passwords.vault).for_ansible() as (for_vault, variables):
            return query("ansible", hosts, "-i", str(path), *task, *for_vault, variables=variables)

    done = evaluate("router:masters:readers", _FACTS | _PASSWORDS | {"unevaluated": _UNEVALUATED})
    for host, facts in sorted(_answers(done.stdout), key=lambda answer: answer[0]):  # Ansible prints in any order
        if names := str(facts["unevaluated"]).split():
            raise CannotRun(_not_evaluated(host, names, evaluate(host, f"{{{{ {names[0]} }}}}").stdout))
    hosts = tuple(
        replace(
            host,
            password=host.password or passwords.connection,  # the inventory wins, as in Ansible
            become_password=host.become_password or passwords.become,
            allowed_cluster=allow or host.allowed_cluster,
        )
        for host in sorted(parse_hosts(done.stdout), key=lambda host: (host.rank == 0, host.rank, host.name))
    )
    if done.returncode != 0:
        raise CannotRun(f"ansible cannot read {path}: {reason(done.stderr)}")
    given = {f"--allow={allow}": allow, "-k": ask_pass, "-K": ask_become_pass}
    inventory = Inventory(path, hosts, passwords, tuple(option for option, value in given.items() if value))
    if not inventory.voters or not inventory.routers:
        remedy = f"ansible reports: {reason(done.stderr)}" if done.stderr.strip() else "inventory/lab.yml shows how"
        raise CannotRun(f"{path} needs hosts in both groups, `masters` and `router`; {remedy}")
    return inventory


def _not_evaluated(host: str, names: list[str], output: str) -> str:
    """Explain why the first of these variables has no value. `output`: of a debug task that prints it."""
    found = _UNDEFINED.search(output)
    undefined = (found[1] or found[2]) if found else "a name in it"
    remedy = "sns-chaos gathers no facts: set it in the inventory, or write"
    sentences = [
        f"{host}: {names[0]} cannot be evaluated, because {undefined} is undefined. {remedy} the value itself."
    ]
    if names[1:]:
        sentences.append(f"Also correct {', '.join(names[1:])}.")
    return " ".join(sentences)


def _answers(output: str) -> Iterator[tuple[str, dict[str, object]]]:
    """Yield each host with its message in the output of the debug task. Raises CannotRun if a host has failed."""
    decoder = json.JSONDecoder()
    for found in _RESULT.finditer(output):
        facts = decoder.raw_decode(output, found.end())[0].get("msg")
        if found[2] != "SUCCESS" or not isinstance(facts, dict):
            raise CannotRun(f"the inventory's variables of {found[1]} cannot be used: {reason(str(facts))}")
        yield found[1], facts


def parse_hosts(output: str) -> Iterator[InventoryHost]:
    """Yield the hosts in the output of the debug task. Raises CannotRun if the output of a host cannot be used."""
    for host, facts in _answers(output):
        groups, arguments = facts.pop("groups"), shlex.split(str(facts.pop("ssh_arguments")))
        texts = {name: str(value) for name, value in facts.items()}  # a user name such as 1000 arrives as a number
        lists = {"groups": groups, "ssh_arguments": arguments, "other_ports": texts["other_ports"].split()}
        texts |= {name: base64.b64decode(texts[name]).decode() for name in _PASSWORDS}
        try:
            yield msgspec.convert(texts | lists, InventoryHost, strict=False)
        except msgspec.ValidationError as e:
            raise CannotRun(f"the inventory's variables of {host} cannot be used: {e}") from e
