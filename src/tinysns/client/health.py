"""The definition of a healthy cluster: each reason why it is not, with the next step for an operator.

A cluster is healthy if all processes answer and serve, one master leads, and the members are those of the settings.
Problems of readers are marked, because writes, deploys and rolling restarts do not depend on readers.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tinysns.client.status import ClusterStatus, MasterState

_FINISH = "run the interrupted playbook again, or else ansible-playbook deploy.yml"
_AGAIN = "run `sns status` again; if this stays, "


@dataclass(frozen=True, slots=True)
class Problem:
    """One reason why a cluster is not healthy. `of_reader`: it concerns only a reader."""

    sentence: str
    next_step: str
    of_reader: bool = False


def problems_of(cluster: "ClusterStatus") -> Iterator[Problem]:
    yield from _of_routers(cluster)
    yield from _of_masters(cluster)
    yield from _of_slaves(cluster)
    if not cluster.masters:
        yield Problem("no router knows any master", _ask("the hosts of the masters"))
    elif cluster.leader is None:
        yield Problem("no master leads: writes wait", _regain_quorum(cluster))
    else:
        yield from _of_members(cluster, cluster.leader)


def _ask(host: str) -> str:
    return f"run `sns why` on {host}"


def _of_routers(cluster: "ClusterStatus") -> Iterator[Problem]:
    for what, routers in (("the router", cluster.routers), ("the backup router", cluster.backup_routers)):
        for r in routers:
            if r.unreachable:
                yield Problem(f"{what} {r.address} does not answer: {r.unreachable}", _ask(cluster.host_of(r)))
                continue
            connected = {m.address for m in r.masters if m.connected}
            for m in cluster.masters:
                if m.serving and m.address not in connected:
                    step = f"{_AGAIN}check the network from {m.name} to {cluster.host_of(r)}"
                    sentence = f"{what} {r.address} has no connection to the master {m.name}"
                    yield Problem(sentence, step, m.name in cluster.readers)


def _of_masters(cluster: "ClusterStatus") -> Iterator[Problem]:
    for m in cluster.masters:
        name, is_reader = m.name or m.address, m.name in cluster.readers
        if m.unreachable:
            yield Problem(f"the master {name} does not answer: {m.unreachable}", _ask(name), is_reader)
        elif not m.serving:
            yield Problem(f"the master {name} does not serve: {m.problem or 'reason unknown'}", _ask(name), is_reader)
        elif m.problem:
            yield Problem(f"the master {name} refuses posts: {m.problem}", _ask(name), is_reader)
        for sentence in m.router_problems:
            yield Problem(f"the master {name} cannot report to a router: {sentence}", _ask(name), is_reader)
    for name in cluster.unreported:
        yield Problem(f"the master {name} has not reported to any router", _ask(name), name in cluster.readers)


def _of_slaves(cluster: "ClusterStatus") -> Iterator[Problem]:
    for s, m in zip(cluster.slaves, cluster.masters, strict=True):
        name, is_reader = s.name or s.address, m.name in cluster.readers
        if s.unreachable:
            step = f"start {name} if it is off, or {_ask('it')}"
            yield Problem(f"the slave {name} does not answer: {s.unreachable}", step, is_reader)
        elif s.state != "serving":
            why = f": {s.master_problem}" if s.master_problem else ""
            yield Problem(f"the slave {name} reports that its master is {s.state}{why}", _ask(name), is_reader)
        elif not m.unreachable and s.master_pid != m.pid:
            sentence = f"the slave {name} watches pid {s.master_pid}, but its master has pid {m.pid}"
            yield Problem(sentence, _AGAIN + _ask(name), is_reader)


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
                yield Problem(f"the master {m.name} votes, but its settings make it a reader", _FINISH)
        elif m.node not in leader.learners:
            yield Problem(f"the master {m.name} is not a member", _FINISH, m.reader)
        elif not m.reader:
            yield Problem(f"the master {m.name} has no vote yet", _FINISH)
    # A master of release 0.2.0 lists nobody, so the nodes of masters that do not answer can be unknown.
    nameless = set(leader.voters) - {m.node for m in listed.values()}
    if (count := len(nameless) - sum(m.name not in listed for m in cluster.masters)) > 0:
        sentence = f"only {len(leader.voters) - count} of {len(leader.voters)} voters have reported to the routers"
        yield Problem(sentence, f"{_ask('the hosts that are not listed')}; if you have removed them, {_FINISH}")
    followed = {(m.leader, m.term) for m in cluster.masters if m.serving and m.name not in cluster.readers}
    if len(followed) > 1:
        yield Problem("the masters do not agree on the leader", f"{_AGAIN}see the elections in `sns logs`")
        return
    for reader in (m for m in cluster.masters if m.serving and m.name in cluster.readers):
        if (reader.leader, reader.term) != (leader.leader, leader.term):
            sentence = f"the reader {reader.name} does not know the leader"
            yield Problem(sentence, _AGAIN + _ask(reader.name), of_reader=True)
