"""The definition of a healthy cluster: each reason why it is not, with the next step for an operator.

`sns status`, the playbooks, chaos tests and benchmarks all use this definition, through `ClusterStatus.problems`.

A cluster is healthy if all processes answer and serve, one master leads, and the members are those of the settings.
Problems of readers, and masters that have stepped aside, are marked: they stop no write, deploy or rolling restart.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from tinysns.operators.advice import Advice
from tinysns.operators.evidence import is_connected, members_of, overview_of
from tinysns.operators.overview import Overview, Role, Writes

if TYPE_CHECKING:
    from tinysns.operators.status import ClusterStatus, MasterState, RouterState, SlaveState

_AGAIN = "run `sns status` again; if this stays, "


@dataclass(frozen=True, slots=True)
class Problem:
    """One reason why a cluster is not healthy. `spares_quorum`: it costs no vote. `host`: empty for all."""

    sentence: str
    next_step: str
    spares_quorum: bool = False
    host: str = ""


def problems_of(cluster: "ClusterStatus") -> Iterator[Problem]:
    """Yield the problems of the whole cluster, then one for each affected host. Hosts that do not answer come first."""
    fit = cluster.advice.fit
    return (replace(p, sentence=fit(p.sentence), next_step=fit(p.next_step)) for p in _problems(cluster))


def _problems(cluster: "ClusterStatus") -> Iterator[Problem]:
    removed = [of_removed(master, cluster.masters) for master in cluster.removed]
    cluster = _without_removed(cluster)
    found = overview_of(cluster)
    if not cluster.masters:
        yield Problem("no router knows any master", cluster.advice.inspect.format("the hosts of the masters"))
    elif found.cause:
        yield Problem(found.cause, to_find_a_leader(cluster, cluster.advice))
    hosts: dict[str, list[Problem]] = {}
    for problem in _of_processes(cluster, found):
        if problem.host:
            hosts.setdefault(problem.host, []).append(problem)
        else:
            yield problem
    yield from removed
    for host, problems in hosts.items():
        sentence = "; ".join(problem.sentence for problem in problems)
        yield Problem(sentence, problems[0].next_step, all(problem.spares_quorum for problem in problems), host)


def to_find_a_leader(cluster: "ClusterStatus", advice: Advice) -> str:
    """Return the next step for masters that have no leader."""
    found, members = overview_of(cluster), members_of(cluster)
    absent = [member for member in members if member.votes and member.absence]
    if found.leader or not absent:
        is_cut = Role.CUT_OFF in found.roles.values() and found.writes is not Writes.AWAIT_ELECTION
        return advice.reconnect if is_cut else _AGAIN + advice.reconnect
    names = ", ".join(member.name for member in absent)
    if any(member.may_work or member.cut_from for member in members if member.votes):
        return advice.start_or_reconnect.format(names)
    return f"bring back {names}"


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


def _of_processes(cluster: "ClusterStatus", found: Overview) -> Iterator[Problem]:
    """Yield each problem before those that it can cause, and none that only repeats another."""
    pairs = [*zip(cluster.masters, cluster.slaves, strict=True)]

    def of_host(name: str, problems: Iterable[Problem]) -> Iterator[Problem]:
        return (replace(p, host=name, spares_quorum=p.spares_quorum or name in cluster.readers) for p in problems)

    for master, slave in pairs:
        yield from of_host(master.name or master.address, _of_silence(cluster, master, slave))
    for name in cluster.unreported:
        step = cluster.advice.start_or_reconnect.format(name)
        yield from of_host(name, [Problem(f"the master {name} has not reported to any router that answers", step)])
    yield from _of_silent_routers(cluster)
    if cluster.leader is not None:
        yield from _of_members(cluster, cluster.leader)
    for master, slave in sorted(pairs, key=lambda pair: (pair[0].lacks_only_a_leader, pair[0].serving)):
        if not master.unreachable:
            problems = *_of_refusal(cluster, found, master), *_of_reports(cluster, master, slave)
            yield from of_host(master.name or master.address, problems)


def _of_silence(cluster: "ClusterStatus", master: "MasterState", slave: "SlaveState") -> Iterator[Problem]:
    name = master.name or master.address
    inspect = cluster.advice.inspect.format(name)
    if not master.unreachable:
        if slave.unreachable:
            yield Problem(f"the slave {name} does not answer: {slave.unreachable}", inspect)
    elif slave.unreachable and is_connected(cluster, master):
        sentence = f"{name} does not answer here, but a router is connected to it: {master.unreachable}"
        yield Problem(sentence, _AGAIN + cluster.advice.reach.format(name))
    elif slave.unreachable:
        yield Problem(f"{name} does not answer: {master.unreachable}", cluster.advice.start.format(name))
    else:
        yield Problem(f"the master {name} does not answer: {master.unreachable}", inspect)
        if slave.state != "serving":
            yield Problem(_report_of(slave), inspect)


def _report_of(slave: "SlaveState") -> str:
    why = f": {slave.master_problem}" if slave.master_problem not in ("", slave.state) else ""
    return f"the slave {slave.name or slave.address} reports that its master is {slave.shown_state}{why}"


def _title(cluster: "ClusterStatus", router: "RouterState") -> str:
    return f"the {'router' if router in cluster.routers else 'backup router'} {router.address}"


def _of_silent_routers(cluster: "ClusterStatus") -> Iterator[Problem]:
    """Leave out the router of a voter that is off, and the backup router in a silent slave."""
    slaves = {slave.name for slave in cluster.slaves if slave.unreachable} | {*cluster.unreported}
    off = slaves - {master.name for master in cluster.masters if not master.unreachable}
    for router in cluster.all_routers:
        host = cluster.host_of(router)
        is_explained = host in (off if router in cluster.routers else slaves) and host not in cluster.readers
        if router.unreachable and not is_explained:
            sentence = f"{_title(cluster, router)} does not answer: {router.unreachable}"
            yield Problem(sentence, cluster.advice.inspect.format(host), host=host)


def _of_refusal(cluster: "ClusterStatus", found: Overview, master: "MasterState") -> Iterator[Problem]:
    name, advice = master.name or master.address, cluster.advice
    inspect = advice.inspect.format(name)
    others = [] if master.serving else [member.name for member in members_of(cluster) if name in member.cut_from]
    if master.serving:
        if master.problem:
            yield Problem(f"the master {name} refuses posts: {master.problem}", inspect)
    elif master.aside:
        step = advice.speed_up.format(name)
        yield Problem(f"the master {name} has stepped aside: {master.problem}", step, spares_quorum=True)
    elif not master.lacks_only_a_leader:
        yield Problem(f"the master {name} does not serve: {master.problem or 'reason unknown'}", inspect)
    elif found.roles[master.name] is Role.CUT_OFF or (others and found.writes is Writes.AWAIT_QUORUM):
        yield Problem(f"{name} is cut off from {', '.join(others)}", advice.reconnect)
    elif found.leader or found.writes is Writes.UNKNOWN:
        yield Problem(master.problem, _AGAIN + advice.reconnect)


def _of_reports(cluster: "ClusterStatus", master: "MasterState", slave: "SlaveState") -> Iterator[Problem]:
    """Yield what routers and the slave lack from a master that answers. A router that is cut off lacks all reports."""
    name = master.name or master.address
    inspect = cluster.advice.inspect.format(name)
    for sentence in master.router_problems:
        yield Problem(f"the master {name} cannot report to a router: {sentence}", inspect)
    for router in cluster.all_routers if master.serving else ():
        is_cut_off = any(m.name == router.name and m.lacks_only_a_leader and not m.reader for m in cluster.masters)
        has_reports = any(m.connected and m.address == master.address for m in router.masters)
        if not (router.unreachable or is_cut_off or has_reports):
            sentence = f"{_title(cluster, router)} has no connection to the master {name}"
            yield Problem(sentence, _AGAIN + cluster.advice.reconnect)
    repeats_master = not master.serving and slave.state in ("unwell", "starting")  # starting: until it first serves
    if slave.unreachable or repeats_master:
        return
    if slave.state != "serving":
        yield Problem(_report_of(slave), inspect)
    elif slave.master_pid != master.pid:
        sentence = f"the slave {name} watches pid {slave.master_pid}, but its master has pid {master.pid}"
        yield Problem(sentence, _AGAIN + inspect)


def _of_members(cluster: "ClusterStatus", leader: "MasterState") -> Iterator[Problem]:
    """Compare the members in the leader's log with the settings, and each master's leader with the real one."""
    listed, finish, inspect = cluster.listed, cluster.advice.finish, cluster.advice.inspect.format
    for m in listed.values() if leader.voters else ():
        if m.node in leader.voters:
            if m.reader:
                yield Problem(f"the master {m.name} votes, but its settings make it a reader", finish, host=m.name)
        elif m.node not in leader.learners:
            yield Problem(f"the master {m.name} is not a member", finish, m.reader, m.name)
        elif not m.reader:
            yield Problem(f"the master {m.name} has no vote yet", finish, host=m.name)
    # A master of release 0.2.0 lists nobody, so the nodes of masters that do not answer can be unknown.
    nameless = set(leader.voters) - {m.node for m in listed.values()}
    if (count := len(nameless) - sum(m.name not in listed for m in cluster.masters)) > 0:
        sentence = f"only {len(leader.voters) - count} of {len(leader.voters)} voters have reported to the routers"
        yield Problem(sentence, f"{inspect('the hosts that are not listed')}; if you have removed them, {finish}")
    followed = {(m.leader, m.term) for m in cluster.masters if m.serving and m.name not in cluster.readers}
    if len(followed) > 1:
        yield Problem("the masters do not agree on the leader", f"{_AGAIN}see the elections in `sns logs`")
        return
    for reader in (m for m in cluster.masters if m.serving and m.name in cluster.readers):
        if (reader.leader, reader.term) != (leader.leader, leader.term):
            sentence = f"the reader {reader.name} does not know the leader"
            yield Problem(sentence, _AGAIN + inspect(reader.name), spares_quorum=True, host=reader.name)
