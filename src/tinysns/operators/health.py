"""The definition of a healthy cluster: each reason why it is not, with the next step for an operator.

`sns status`, the playbooks, chaos tests and benchmarks all use this definition, through `ClusterStatus.problems`.

A cluster is healthy if all processes answer and serve, one master leads, and the members are those of the settings.
Problems of readers, and masters that have stepped aside, are marked: they stop no write, deploy or rolling restart.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tinysns.operators.status import ClusterStatus, MasterState, RouterState, SlaveState

FINISH = "run the interrupted playbook again, or else ansible-playbook deploy.yml"
_AGAIN = "run `sns status` again; if this stays, "


@dataclass(frozen=True, slots=True)
class Problem:
    """One reason why a cluster is not healthy. `spares_quorum`: it costs no vote."""

    sentence: str
    next_step: str
    spares_quorum: bool = False


def problems_of(cluster: "ClusterStatus") -> Iterator[Problem]:
    """Yield each problem before those that it can cause. A removed host has only one: that it still runs."""
    for master in cluster.removed:
        yield of_removed(master, cluster.masters)
    cluster = _without_removed(cluster)
    yield from _of_silent_hosts(cluster)
    yield from _of_silent_routers(cluster)
    if cluster.leader is not None:
        yield from _of_members(cluster, cluster.leader)
    yield from _of_refusing(cluster, (m for m in cluster.masters if m.leader))
    if not cluster.masters:
        yield Problem("no router knows any master", _ask("the hosts of the masters"))
    elif cluster.leader is None:
        yield Problem("no master leads: writes wait", _regain_quorum(cluster))
    yield from _of_refusing(cluster, (m for m in cluster.masters if not m.leader))
    yield from _of_reports(cluster)
    yield from _of_slaves(cluster)


def of_removed(master: "MasterState", others: Iterable["MasterState"]) -> Problem:
    """Report a removed master. If another master has its name, `remove_hosts` would remove that one."""
    name = master.name
    if any(listed.name == name and listed.node > master.node for other in others for listed in other.listed):
        sentence = f"the master {name} at {master.address} was removed from this cluster, and a new {name} has joined"
        step = "switch off the old machine, or run `sudo systemctl disable --now tinysns-slave` on it"
    else:
        sentence = f"the master {name} was removed from this cluster"
        step = (
            f"to delete its service and its data, list {name} under `all: hosts:` but in no group,"
            f" and run ansible-playbook deploy.yml -e remove_hosts={name}"
        )
    return Problem(sentence, step, master.reader)


def _without_removed(cluster: "ClusterStatus") -> "ClusterStatus":
    """Leave out the removed masters, and the slaves and routers of their hosts."""
    removed = cluster.removed
    hosts = {(m.name, m.address.rpartition(":")[0]) for m in removed}

    def stays(router: "RouterState") -> bool:
        return (cluster.host_of(router), router.address.rpartition(":")[0]) not in hosts

    return replace(
        cluster,
        masters=tuple(m for m in cluster.masters if m not in removed),
        slaves=tuple(s for s, m in zip(cluster.slaves, cluster.masters, strict=True) if m not in removed),
        routers=tuple(filter(stays, cluster.routers)),
        backup_routers=tuple(filter(stays, cluster.backup_routers)),
    )


def _ask(host: str) -> str:
    return f"run `sns why` on {host}"


def _of_silent_hosts(cluster: "ClusterStatus") -> Iterator[Problem]:
    """Yield the slaves and masters that do not answer. A slave comes first: it starts its master."""
    for s, m in zip(cluster.slaves, cluster.masters, strict=True):
        name, is_reader = m.name or m.address, m.name in cluster.readers
        if s.unreachable:
            step = f"start {s.name or s.address} if it is off, or {_ask('it')}"
            yield Problem(f"the slave {s.name or s.address} does not answer: {s.unreachable}", step, is_reader)
        if m.unreachable:
            yield from _of_slave_report(s, is_reader)
            yield Problem(f"the master {name} does not answer: {m.unreachable}", _ask(name), is_reader)
    for name in cluster.unreported:
        yield Problem(f"the master {name} has not reported to any router", _ask(name), name in cluster.readers)


def _routers(cluster: "ClusterStatus") -> Iterator[tuple[str, "RouterState"]]:
    yield from (("the router", r) for r in cluster.routers)
    yield from (("the backup router", r) for r in cluster.backup_routers)


def _of_silent_routers(cluster: "ClusterStatus") -> Iterator[Problem]:
    for what, r in _routers(cluster):
        if r.unreachable:
            yield Problem(f"{what} {r.address} does not answer: {r.unreachable}", _ask(cluster.host_of(r)))


def _of_refusing(cluster: "ClusterStatus", masters: Iterable["MasterState"]) -> Iterator[Problem]:
    """Yield the masters that refuse clients, and then those that refuse posts because of the disks of others."""
    for m in sorted((m for m in masters if not m.unreachable), key=lambda m: m.serving):
        name, is_reader = m.name or m.address, m.name in cluster.readers
        if not m.serving and m.aside:
            step = f"repair {name}, or raise master_disk_stall_ms to accept its lag"
            yield Problem(f"the master {name} has stepped aside: {m.problem}", step, spares_quorum=True)
        elif not m.serving:
            yield Problem(f"the master {name} does not serve: {m.problem or 'reason unknown'}", _ask(name), is_reader)
        elif m.problem:
            yield Problem(f"the master {name} refuses posts: {m.problem}", _ask(name), is_reader)


def _of_reports(cluster: "ClusterStatus") -> Iterator[Problem]:
    """Yield the problems between masters and routers that both answer."""
    for m in cluster.masters:
        name, is_reader = m.name or m.address, m.name in cluster.readers
        for sentence in m.router_problems:
            yield Problem(f"the master {name} cannot report to a router: {sentence}", _ask(name), is_reader)
    for what, r in _routers(cluster):
        connected = {m.address for m in r.masters if m.connected}
        for m in cluster.masters:
            if not r.unreachable and m.serving and m.address not in connected:
                step = f"{_AGAIN}check the network from {m.name} to {cluster.host_of(r)}"
                sentence = f"{what} {r.address} has no connection to the master {m.name}"
                yield Problem(sentence, step, m.name in cluster.readers)


def _of_slaves(cluster: "ClusterStatus") -> Iterator[Problem]:
    """Yield the problems of slaves whose masters answer."""
    for s, m in zip(cluster.slaves, cluster.masters, strict=True):
        name, is_reader = s.name or s.address, m.name in cluster.readers
        repeats_aside = m.aside and s.state in ("unwell", "starting")  # it is starting until it first serves
        if not m.unreachable and not repeats_aside:
            yield from _of_slave_report(s, is_reader)
            if s.state == "serving" and s.master_pid != m.pid:
                sentence = f"the slave {name} watches pid {s.master_pid}, but its master has pid {m.pid}"
                yield Problem(sentence, _AGAIN + _ask(name), is_reader)


def _of_slave_report(slave: "SlaveState", is_reader: bool) -> Iterator[Problem]:
    if not slave.unreachable and slave.state != "serving":
        name, why = slave.name or slave.address, f": {slave.master_problem}" if slave.master_problem else ""
        yield Problem(f"the slave {name} reports that its master is {slave.state}{why}", _ask(name), is_reader)


def _regain_quorum(cluster: "ClusterStatus") -> str:
    silent = [m.name or m.address for m in cluster.masters if m.unreachable] + list(cluster.unreported)
    if voters := [name for name in silent if name not in cluster.readers]:
        return f"bring back {', '.join(voters)}; an election needs more than half of the voters"
    return f"{_AGAIN}check the network between the masters"


def _of_members(cluster: "ClusterStatus", leader: "MasterState") -> Iterator[Problem]:
    """Compare the members in the leader's log with the settings, and each master's leader with the real one."""
    listed = cluster.listed
    for m in listed.values() if leader.voters else ():
        if m.node in leader.voters:
            if m.reader:
                yield Problem(f"the master {m.name} votes, but its settings make it a reader", FINISH)
        elif m.node not in leader.learners:
            yield Problem(f"the master {m.name} is not a member", FINISH, m.reader)
        elif not m.reader:
            yield Problem(f"the master {m.name} has no vote yet", FINISH)
    # A master of release 0.2.0 lists nobody, so the nodes of masters that do not answer can be unknown.
    nameless = set(leader.voters) - {m.node for m in listed.values()}
    if (count := len(nameless) - sum(m.name not in listed for m in cluster.masters)) > 0:
        sentence = f"only {len(leader.voters) - count} of {len(leader.voters)} voters have reported to the routers"
        yield Problem(sentence, f"{_ask('the hosts that are not listed')}; if you have removed them, {FINISH}")
    followed = {(m.leader, m.term) for m in cluster.masters if m.serving and m.name not in cluster.readers}
    if len(followed) > 1:
        yield Problem("the masters do not agree on the leader", f"{_AGAIN}see the elections in `sns logs`")
        return
    for reader in (m for m in cluster.masters if m.serving and m.name in cluster.readers):
        if (reader.leader, reader.term) != (leader.leader, leader.term):
            sentence = f"the reader {reader.name} does not know the leader"
            yield Problem(sentence, _AGAIN + _ask(reader.name), spares_quorum=True)
