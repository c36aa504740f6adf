"""The definition of a healthy cluster: each reason why it is not. domain/advice.py has the next steps.

`sns status`, the playbooks, chaos tests and benchmarks all use this definition, through `ClusterStatus.problems`.

A cluster is healthy if all processes answer and serve, one master leads, and the members are those of the settings.
Problems of readers, masters that have stepped aside, and an overload are marked: they stop no write, deploy or rolling
restart.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from tinysns.client._links.reasons import NOT_LISTENING
from tinysns.domain.problems import Code, Problem, problem
from tinysns.operators.evidence import is_connected, leader_of, members_of, overview_of
from tinysns.operators.overview import Overview, Role, Writes
from tinysns.operators.states import ClusterState, MasterState, RouterState, SlaveState


@dataclass(frozen=True, slots=True)
class Finding:
    """One reason why a cluster is not healthy. `spares_quorum`: it costs no vote. `host`: empty for all."""

    problem: Problem
    spares_quorum: bool = False
    host: str = ""

    @property
    def sentence(self) -> str:
        return self.problem.sentence


def findings_of(cluster: ClusterState) -> Iterator[Finding]:
    """Yield the findings of the whole cluster, then one for each affected host, then an overload.

    Hosts that do not answer come first.
    """
    removed = [Finding(of_removed(master, cluster.masters), master.reader) for master in cluster.removed]
    cluster = _without_removed(cluster)
    found = overview_of(cluster)
    if not cluster.masters:
        yield Finding(problem(Code.NO_MASTER_KNOWN, "no router knows any master"))
    elif found.cause:
        yield Finding(of_missing_leader(cluster, found.cause))
    hosts: dict[str, list[Finding]] = {}
    for finding in _of_processes(cluster, found):
        if finding.host:
            hosts.setdefault(finding.host, []).append(finding)
        else:
            yield finding
    yield from removed
    for host, findings in hosts.items():  # the first one can cause the others, so its code stands for all
        joined = findings[0].problem.told_as("; ".join(finding.sentence for finding in findings), host=host)
        yield Finding(joined, all(finding.spares_quorum for finding in findings), host)
    yield from _of_load(cluster.masters)


def _of_load(masters: Iterable[MasterState]) -> Iterator[Finding]:
    """Queueing writes also delay reads on the other masters, so they are the only finding."""
    codes = {master.name: master.load_cause.code for master in masters if master.load_cause}
    if names := ", ".join(name for name, code in codes.items() if code == Code.WRITES_OVERLOADED):
        sentence = f"writes keep queueing at {names}: clients send more of them than the cluster can commit"
        yield Finding(problem(Code.WRITES_OVERLOADED, sentence), spares_quorum=True)
    elif codes:
        sentence = f"the masters are overloaded: clients want more reads than {', '.join(codes)} can answer"
        yield Finding(problem(Code.OVERLOADED, sentence), spares_quorum=True)


def of_missing_leader(cluster: ClusterState, sentence: str) -> Problem:
    """Return why masters have no leader."""
    found, members = overview_of(cluster), members_of(cluster)
    absent = [member for member in members if member.votes and member.absence]
    if found.leader or not absent:
        is_cut = Role.CUT_OFF in found.roles.values() and found.writes is not Writes.AWAIT_ELECTION
        return problem(Code.NETWORK_CUT if is_cut else Code.NO_LEADER, sentence)
    may_be_cut = any(member.may_work or member.cut_from for member in members if member.votes)
    code = Code.VOTERS_DOWN_OR_CUT_OFF if may_be_cut else Code.VOTERS_DOWN
    return problem(code, sentence, hosts=", ".join(member.name for member in absent))


def of_removed(master: MasterState, others: Iterable[MasterState]) -> Problem:
    """Report a removed master. If another master has its name, `remove_hosts` would remove that one."""
    name = master.name
    if any(listed.name == name and listed.node > master.node for other in others for listed in other.listed):
        sentence = f"the master {name} at {master.address} was removed from this cluster, and a new {name} has joined"
        return problem(Code.REPLACED, sentence)
    return problem(Code.REMOVED, f"the master {name} was removed from this cluster", host=name)


def _without_removed(cluster: ClusterState) -> ClusterState:
    """Leave out the removed masters, and the slaves and routers of their hosts."""
    removed = cluster.removed
    hosts = {(m.name, m.address.rpartition(":")[0]) for m in removed}

    def stays(router: RouterState) -> bool:
        return (cluster.host_of(router), router.address.rpartition(":")[0]) not in hosts

    return replace(
        cluster,
        masters=tuple(m for m in cluster.masters if m not in removed),
        slaves=tuple(s for s, m in zip(cluster.slaves, cluster.masters, strict=True) if m not in removed),
        routers=tuple(filter(stays, cluster.routers)),
        backup_routers=tuple(filter(stays, cluster.backup_routers)),
    )


def _of_processes(cluster: ClusterState, found: Overview) -> Iterator[Finding]:
    """Yield each problem before those that it can cause, and none that only repeats another."""
    pairs = [*zip(cluster.masters, cluster.slaves, strict=True)]

    def of_host(name: str, problems: Iterable[Problem]) -> Iterator[Finding]:
        return (Finding(one, name in cluster.readers, name) for one in problems)

    for master, slave in pairs:
        yield from of_host(master.name or master.address, _of_silence(cluster, master, slave))
    for name in cluster.unreported:
        yield from of_host(name, [_of_unreported(name, cluster.slave_of_unreported(name))])
    yield from _of_silent_routers(cluster)
    if (leader := leader_of(cluster)) is not None:
        yield from _of_members(cluster, leader)
    for master, slave in sorted(pairs, key=lambda pair: (pair[0].lacks_only_a_leader, pair[0].serving)):
        name = master.name or master.address
        if master.link_cause:
            yield from of_host(name, [master.link_cause])
        if master.aside and not master.serving:
            yield Finding(problem(Code.SLOW, f"the master {name} has stepped aside: {master.problem}"), True, name)
        elif not master.unreachable:
            yield from of_host(name, _of_refusal(cluster, found, master))
        if not master.unreachable:
            yield from of_host(name, _of_reports(cluster, master, slave))


def _of_silence(cluster: ClusterState, master: MasterState, slave: SlaveState) -> Iterator[Problem]:
    name = master.name or master.address
    if not master.unreachable:
        if slave.unreachable:
            yield problem(Code.PROCESS_SILENT, f"the slave {name} does not answer: {slave.unreachable}")
    elif slave.unreachable and is_connected(cluster, master):
        sentence = f"{name} does not answer here, but a router is connected to it: {master.unreachable}"
        yield problem(Code.HOST_OUT_OF_REACH, sentence)
    elif slave.unreachable:
        yield problem(Code.HOST_SILENT, f"{name} does not answer: {master.unreachable}")
    elif slave.cannot_start_master:
        yield _of_failed_start(slave)
    else:
        yield problem(Code.PROCESS_SILENT, f"the master {name} does not answer: {master.unreachable}")
        if slave.state != "serving":
            yield _report_of(slave)


def _of_unreported(name: str, slave: SlaveState | None) -> Problem:
    sentence = f"the master {name} has not reported to any router that answers"
    if slave is not None and slave.unreachable == NOT_LISTENING:  # the host may be on, with a slave that cannot start
        return problem(Code.HOST_SILENT, sentence)
    if slave is None or slave.unreachable:
        return problem(Code.VOTERS_DOWN_OR_CUT_OFF, sentence, hosts=name)
    if slave.cannot_start_master:
        return _of_failed_start(slave)
    if slave.master_cause is not None and slave.master_cause.code == Code.NO_LEADER:
        return problem(Code.CONTACT_MISSING, f"{sentence}; {_report_of(slave).sentence}")
    return problem(Code.PROCESS_SILENT, f"{sentence}; {_report_of(slave).sentence}")


def _of_failed_start(slave: SlaveState) -> Problem:
    assert slave.master_cause is not None
    return slave.master_cause.told_as(f"the master {slave.name} cannot start: {slave.master_cause.sentence}")


def _report_of(slave: SlaveState) -> Problem:
    cause = slave.master_cause
    why = f": {cause.sentence}" if cause and cause.code != Code.STARTING else ""
    sentence = f"the slave {slave.name or slave.address} reports that its master is {slave.shown_state}{why}"
    return problem(Code.PROCESS_SILENT, sentence)


def _title(cluster: ClusterState, router: RouterState) -> str:
    return f"the {'router' if router in cluster.routers else 'backup router'} {router.address}"


def _of_silent_routers(cluster: ClusterState) -> Iterator[Finding]:
    """Leave out the router of a voter that is off, and the backup router in a silent slave."""
    slaves = {slave.name: slave for slave in (*cluster.slaves, *cluster.unreported_slaves) if not slave.unreachable}
    silent = {slave.name for slave in cluster.slaves if slave.unreachable} | ({*cluster.unreported} - slaves.keys())
    off = silent - {master.name for master in cluster.masters if not master.unreachable}
    for router in cluster.all_routers:
        host, is_backup = cluster.host_of(router), router not in cluster.routers
        is_explained = host in (silent if is_backup else off) and host not in cluster.readers
        if not router.unreachable or is_explained:
            continue
        if is_backup and host in slaves and (cause := slaves[host].backup_router_cause):
            yield Finding(cause.told_as(f"{_title(cluster, router)} cannot start: {cause.sentence}"), host=host)
        else:
            sentence = f"{_title(cluster, router)} does not answer: {router.unreachable}"
            yield Finding(problem(Code.PROCESS_SILENT, sentence), host=host)


def _of_refusal(cluster: ClusterState, found: Overview, master: MasterState) -> Iterator[Problem]:
    name = master.name or master.address
    cause = master.cause or Problem(Code.REFUSING, "reason unknown")
    others = [] if master.serving else [member.name for member in members_of(cluster) if name in member.cut_from]
    if master.serving:
        if master.cause:
            yield cause.told_as(f"the master {name} refuses posts: {cause.sentence}")
    elif not master.lacks_only_a_leader:
        yield cause.told_as(f"the master {name} does not serve: {cause.sentence}")
    elif found.roles[master.name] is Role.CUT_OFF or (others and found.writes is Writes.AWAIT_QUORUM):
        yield problem(Code.NETWORK_CUT, f"{name} is cut off from {', '.join(others)}")
    elif found.leader or found.writes is Writes.UNKNOWN:
        yield cause


def _of_reports(cluster: ClusterState, master: MasterState, slave: SlaveState) -> Iterator[Problem]:
    """Yield what routers and the slave lack from a master that answers. A router that is cut off lacks all reports."""
    name = master.name or master.address
    for cause in master.router_causes:
        yield cause.told_as(f"the master {name} cannot report to a router: {cause.sentence}")
    for router in cluster.all_routers if master.serving else ():
        is_cut_off = any(m.name == router.name and m.lacks_only_a_leader and not m.reader for m in cluster.masters)
        has_reports = any(m.connected and m.address == master.address for m in router.masters)
        if not (router.unreachable or is_cut_off or has_reports):
            yield problem(Code.CONTACT_MISSING, f"{_title(cluster, router)} has no connection to the master {name}")
    repeats_master = not master.serving and slave.state in ("unwell", "starting")  # starting: until it first serves
    if slave.unreachable or repeats_master:
        return
    if slave.state != "serving":
        yield replace(_report_of(slave), code=Code.REPORTS_DIFFER)
    elif slave.master_pid != master.pid:
        sentence = f"the slave {name} watches pid {slave.master_pid}, but its master has pid {master.pid}"
        yield problem(Code.REPORTS_DIFFER, sentence)


def _of_members(cluster: ClusterState, leader: MasterState) -> Iterator[Finding]:
    """Compare the members in the leader's log with the settings, and each master's leader with the real one."""
    listed = cluster.listed

    def differs(name: str, how: str, *, spares_quorum: bool = False) -> Finding:
        return Finding(problem(Code.MEMBERS_DIFFER, f"the master {name} {how}"), spares_quorum, name)

    for m in listed.values() if leader.voters else ():
        if m.node in leader.voters:
            if m.reader:
                yield differs(m.name, "votes, but its settings make it a reader")
        elif m.node not in leader.learners:
            yield differs(m.name, "is not a member", spares_quorum=m.reader)
        elif not m.reader:
            yield differs(m.name, "has no vote yet")
    # A master of release 0.2.0 lists nobody, so the nodes of masters that do not answer can be unknown.
    nameless = set(leader.voters) - {m.node for m in listed.values()}
    if (count := len(nameless) - sum(m.name not in listed for m in cluster.masters)) > 0:
        sentence = f"only {len(leader.voters) - count} of {len(leader.voters)} voters have reported to the routers"
        yield Finding(problem(Code.VOTERS_UNKNOWN, sentence))
    followed = {(m.leader, m.term) for m in cluster.masters if m.serving and m.name not in cluster.readers}
    if len(followed) > 1:
        yield Finding(problem(Code.LEADERS_DIFFER, "the masters do not agree on the leader"))
        return
    for reader in (m for m in cluster.masters if m.serving and m.name in cluster.readers):
        if (reader.leader, reader.term) != (leader.leader, leader.term):
            sentence = f"the reader {reader.name} does not know the leader"
            yield Finding(problem(Code.REPORTS_DIFFER, sentence), spares_quorum=True, host=reader.name)
