"""Runs the real playbooks against stand-ins, which only record their commands. It needs no root, SSH or release.

A *machine* is a stand-in: m1, m2 and so on. Together they act as a running cluster, in which mN has node N.
A *host* is a name in the inventory. Host hN is on machine mN, unless a test puts it on another one.

    run = StandIns(tmp_path, voters=4, masters="123", machines={"h4": 4}).run("deploy.yml", "-e", "remove_hosts=h4")
    assert run.machines(DELETION) == {"m4"}

The connection plugin in stand_in_plugins/ answers for the machines. It shares these files with this module:

    world.json     the answers to commands, and the faults
    commands       a line for each command that a machine has received
    MACHINE.who    the playbook that holds the lock of this machine
    MACHINE.stale  makes this machine reset the next connection
    missed         exists once the run has tried to reach a lost machine

A run that loses a machine gets a copy of their folder, with its `output` and its exit `status`.
"""

import datetime
import json
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from tests.ansible.playbook import REPOSITORY, Outcome, play
from tests.ansible.test_preflight import FOUNDED

PLUGINS = Path(__file__).with_name("stand_in_plugins")
RELEASE = {"id": "0123456789ab", "built": False}
PORTS = {"address": 3011, "peers": 3013}
DELETION = " data /srv/data/tinysns"  # in the command that deletes the data
SOURCE_CHECK = "check_source.py"  # in the command that checks the database of a member that stays
WRONG_PASSWORD = "a wrong password"  # in place of a command that sudo has refused
# Before 2.19, a template returns text if its result has such values. So no variable may hold those of a whole host.
OF_OTHER_ROLES = {"bought": datetime.date(2020, 1, 1), "needs_facts": "{{ ansible_facts.fqdn }}"}


@dataclass(frozen=True)
class Run:
    outcome: Outcome
    commands: list[tuple[str, str]]  # a machine, and a shell command or the arguments of a module

    @classmethod
    def read(cls, outcome: Outcome, folder: Path) -> "Run":
        return cls(outcome, [tuple(json.loads(line)) for line in (folder / "commands").read_text().splitlines()])

    def machines(self, words: str) -> set[str]:
        """Return the machines that got a command with these words."""
        return {machine for machine, text in self.commands if words in text}


@dataclass
class StandIns:
    """A running cluster, the inventory that a playbook gets, and the faults that it meets."""

    folder: Path
    voters: int  # the size of the running cluster
    masters: str  # of the inventory; each digit is a host, and the first one has the router
    machines: dict[str, int] = field(default_factory=dict)  # the machine of a host, if unusual or in no group
    readers: str = ""  # of the inventory; each digit is a host
    broken: dict[str, str] = field(default_factory=dict)  # a machine fails the commands with these words; "": all
    lost_at: dict[str, str] = field(default_factory=dict)  # a machine is unreachable for commands with these words
    facts: dict[str, object] = field(default_factory=dict)  # of all machines, instead of the usual ones
    levels: dict[str, int] = field(default_factory=dict)  # in the status of all masters
    locked: tuple[str, ...] = ()  # the machines that a playbook of another operator, "ann", has locked
    rebooted: tuple[str, ...] = ()  # the machines that reset the first connection
    wrong_password: tuple[str, ...] = ()  # the machines whose sudo refuses the password
    loses_leader: bool = False  # after the first removal of a member
    source_problems: dict[str, str] = field(default_factory=dict)  # why a machine can supply no valid snapshot
    users: int = 0  # in the data that a restore finds
    replicas: int = 0  # of the running cluster, on the machines after those of the voters
    down: tuple[str, ...] = ()  # the hosts whose masters do not run
    is_disputed: bool = False  # the masters report different data, and no majority
    limit_posts: int = 0  # the installed retention limit
    saved_limit_posts: int = 0  # what a rollback installs
    is_outdated: bool = False  # all processes need a restart
    settings: dict[str, object] = field(default_factory=dict)  # variables of the inventory

    def run(
        self, playbook: str, *arguments: str, loss: dict[str, str] | None = None, current: Path = REPOSITORY
    ) -> Run:
        """Run the playbook once, in the directory `current`. Only `lose_before_each_play` passes `loss`."""
        folder = self.folder / "run"
        folder.mkdir()
        (folder / "world.json").write_text(json.dumps(self._world() | {"loss": loss}))
        (folder / "commands").touch()
        for machine in self.locked:
            (folder / f"{machine}.who").write_text("ann")
        for machine in self.rebooted:
            (folder / f"{machine}.stale").touch()
        (self.folder / "hosts.yml").write_text(yaml.safe_dump(self._inventory(), sort_keys=False))
        builder = json.dumps(
            {"release_builder": ["sh", "-c", 'echo "$0"', json.dumps(RELEASE)], "release_needs_setup": False}
        )
        words = ("-i", str(self.folder / "hosts.yml"), "-e", builder, f"-ecluster_home={self.folder}", *arguments)
        variables = {f"ANSIBLE_{kind.upper()}_PLUGINS": str(PLUGINS / kind) for kind in ("callback", "connection")}
        variables |= {"STAND_IN_FOLDER": str(folder), "ANSIBLE_LOCAL_TEMP": str(self.folder / "temporary")}
        variables["ANSIBLE_REMOTE_TMP"] = str(self.folder / "modules")  # for localhost, whose user may have no home
        variables["ANSIBLE_PRIVATE_ROLE_VARS"] = "true"  # the stricter mode; tests in a lab have the default
        variables["ANSIBLE_CONFIG"] = str(REPOSITORY / "ansible.cfg")
        outcome = play(str(REPOSITORY / playbook), *words, folder=current, environment=os.environ | variables)
        return Run.read(outcome, folder)

    def lose_before_each_play(self, machine: str, playbook: str, *arguments: str, until: str) -> dict[str, Run]:
        """Return a run for each play, in which the machine is unreachable from that play on.

        The last such play is the one that sends a command with the words `until` if no machine is lost.
        """
        control = self.run(playbook, *arguments, loss={"machine": machine, "until": until})
        control.outcome.succeeded()
        assert control.machines(until), control.outcome.output
        for folder in self.folder.glob("lost-*"):
            assert (folder / "missed").exists(), f"it has ended before the loss:\n{(folder / 'output').read_text()}"
        return {
            folder.name: Run.read(
                Outcome(int((folder / "status").read_text()), (folder / "output").read_text()), folder
            )
            for folder in sorted(self.folder.glob("lost-*"))
        }

    def _inventory(self) -> dict[str, Any]:
        masters = [f"h{digit}" for digit in self.masters]
        readers = [f"h{digit}" for digit in self.readers]
        machines = {name: int(name[1:]) for name in masters + readers} | self.machines
        hosts = {name: {"stand_in_machine": f"m{n}", "service_ip": _address(n)} for name, n in machines.items()}
        for variables in hosts.values():
            if variables["stand_in_machine"] not in self.wrong_password:
                variables["ansible_become"] = False
        groups = {"router": masters[:1], "masters": masters, "readers": readers, "slaves": masters + readers}
        settings = {"ansible_connection": "stand_in"}
        settings |= {"tinysns_mutual_tls": False, "pki_folder": str(self.folder / "pki")} | self.settings
        settings |= OF_OTHER_ROLES
        children = {group: {"hosts": dict.fromkeys(names)} for group, names in groups.items()}
        return {"all": {"hosts": hosts, "children": children, "vars": settings}}

    def _world(self) -> dict[str, Any]:
        """Return the content of world.json. A command gets one of the `answers` if it contains its key."""
        nodes = {f"h{n}": n for n in range(1, self.voters + self.replicas + 1)}
        voters, learners = [*nodes.values()][: self.voters], [*nodes.values()][self.voters :]
        group = {"cluster_id": "c1", "leader": 1, "voters": voters, "learners": learners, "down": self.down}
        status = {"leader": "h1", "masters": [{"name": name, "serving": True} | self.levels for name in nodes]}
        restore_look = {"state": "founded", "cluster_id": "c1", "users": self.users, "applied_index": 9, "plan": None}
        answers = {
            "sns status": "all processes are up",
            "sns status --json": status | {"backup_routers": [*nodes], "voters_healthy": True},
            "sns restore look": restore_look | {"data": "/data", "posts": 7},
            "cat /run/tinysns-probe.json": {"failure": "", "longest_pause_ms": 0},
            '"compare"': "outdated: it runs another release" if self.is_outdated else "",
        }
        facts = {f"m{n}": self._facts(n, nodes) | self.facts for n in nodes.values()}
        survey = {
            "status": self._status(nodes, group),
            "data": answers["sns restore look"],
            "limit_posts": self.limit_posts,
        }
        survey["saved_limit_posts"] = self.saved_limit_posts
        return {
            "facts": facts,
            "surveys": {machine: survey | found for machine, found in facts.items()},
            "group": group | {"hosts": nodes, "next_node": len(nodes) + 1},
            "answers": answers,
            "broken": self.broken,
            "lost_at": self.lost_at,
            "wrong_password": self.wrong_password,
            "loses_leader": self.loses_leader,
            "source_problems": self.source_problems,
        }

    def _status(self, nodes: dict[str, int], group: dict[str, Any]) -> dict[str, Any]:
        """Return the part of `sns status --json` that the guard reads."""
        dispute = {"code": "data_disputed", "sentence": "the masters differ"} if self.is_disputed else None
        listed = [{"name": name, "node": node} for name, node in nodes.items()]
        shared = group | {"serving": True, "listed": listed, "data_cause": dispute}
        masters = [shared | one | {"role": "leader" if one["node"] == 1 else "follower"} for one in listed]
        return {"masters": [one for one in masters if one["name"] not in self.down]}

    def _facts(self, node: int, nodes: dict[str, int]) -> dict[str, Any]:
        """Return what describe_host.py would print on the machine of this node."""
        members = {
            name: {"node": n, "votes": n <= self.voters} | {key: f"{_address(n)}:{port}" for key, port in PORTS.items()}
            for name, n in nodes.items()
        }
        tls = self.settings.get("tinysns_mutual_tls", False)
        return FOUNDED | {
            "service_python": {"path": "/usr/bin/python3", "version": "3.11"},
            "machine": "x86_64", "node": node, "addresses": [_address(node)], "members": members, "runs": True,
            "units": ["tinysns-slave", "tinysns-router"][: 2 if node == 1 else 1], "has_backup_router": node != 1,
            "has_user": True, "missing_packages": [], "releases": [RELEASE["id"]], "files": {},
            "client": {}, "tls": tls, "wants_tls": tls, "upgrading": False,
            "can_go_back": True, "release": "earlier", "saved_old_release": False,
        }  # fmt: skip


def _address(machine: int) -> str:
    return f"192.0.2.{machine}"
