"""List every symptom in the state of a cluster. Nothing here hides one symptom for another: health.py does that."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import Enum, auto

from tinysns.domain.problems import Code, Problem, problem
from tinysns.operators.evidence import is_connected, leader_of, members_of, overview_of
from tinysns.operators.overview import Overview, Role, Writes
from tinysns.operators.states import ClusterState, MasterState, RouterState, SlaveState
from tinysns.rpc.reasons import NOT_LISTENING


class Kind(Enum):
    """The kinds of symptoms that hide others, or can be hidden. A `Code` is too coarse for that."""

    OTHER = auto()
    NO_LEADER = auto()  # known to be missing, which is more than not knowing the leader
    LEADERS_DIFFER = auto()
    WRITES_OVERLOADED = auto()
    READS_OVERLOADED = auto()
    HOST_SILENT = auto()  # neither its master nor its slave responds
    SLAVE_SILENT = auto()
    ROUTER_SILENT = auto()
    BACKUP_ROUTER_SILENT = auto()
    MASTER_CUT_OFF = auto()
    MASTER_LACKS_LEADER = auto()
    MASTER_NOT_SERVING = auto()  # for a reason of its own
    ROUTER_LACKS_MASTER = auto()
    SLAVE_AWAITS_MASTER = auto()  # it reports that its master is starting or unhealthy
    REPLICA_LACKS_LEADER = auto()


@dataclass(frozen=True, slots=True)
class Symptom:
    problem: Problem
    kind: Kind = Kind.OTHER
    host: str = ""  # under which it is reported; empty: the whole cluster
    spares_quorum: bool = False  # see health.Finding
    observer: str = ""  # the host that has observed it, if that is another one


def symptoms_of(cluster: ClusterState) -> Iterator[Symptom]:
    """Yield them in the order of the report, in which a symptom comes before those that it can cause."""
    found = overview_of(cluster)
    pairs = [*zip(cluster.masters, cluster.slaves, strict=True)]

    def of_host(name: str, symptoms: Iterable[Symptom]) -> Iterator[Symptom]:
        is_replica = name in cluster.readers
        return (replace(one, host=name, spares_quorum=one.spares_quorum or is_replica) for one in symptoms)

    yield from _of_leadership(cluster, found)
    for master, slave in pairs:
        yield from of_host(_name(master), _of_silence(cluster, master, slave))
    for name in cluster.unreported:
        yield from of_host(name, [_of_unreported(name, cluster.slave_of_unreported(name))])
    yield from _of_silent_routers(cluster)
    if (leader := leader_of(cluster)) is not None:
        yield from _of_members(cluster, leader)
        yield from _of_followers(cluster, leader)
    # Masters with a fault of their own come first, and those that only lack a leader come last.
    for master, slave in sorted(pairs, key=lambda pair: (pair[0].lacks_only_a_leader, pair[0].serving)):
        if not master.unreachable:
            yield from of_host(_name(master), _of_master(cluster, found, master))
            yield from of_host(_name(master), _of_reports(cluster, master, slave))
    yield from _of_dispute(cluster.masters)
    yield from _of_load(cluster.masters)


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


def _name(master: MasterState) -> str:
    return master.name or master.address


def _of_leadership(cluster: ClusterState, found: Overview) -> Iterator[Symptom]:
    if not cluster.masters:
        yield Symptom(problem(Code.NO_MASTER_KNOWN, "no router knows any master"))
    elif set(found.roles.values()) == {Role.STARTING}:  # only a repair gives this role
        sentence = "the databases of all masters are corrupt, so none of them can repair itself"
        yield Symptom(problem(Code.SNAPSHOTS_REJECTED, sentence), Kind.NO_LEADER)
    elif found.cause:
        kind = Kind.OTHER if found.writes is Writes.UNKNOWN else Kind.NO_LEADER
        yield Symptom(of_missing_leader(cluster, found.cause), kind)


def _of_dispute(masters: Iterable[MasterState]) -> Iterator[Symptom]:
    disputes = [m.data_cause for m in masters if m.data_cause and m.data_cause.code == Code.DATA_DISPUTED]
    yield from (Symptom(dispute, spares_quorum=True) for dispute in disputes[:1])


def _of_load(masters: Iterable[MasterState]) -> Iterator[Symptom]:
    codes = {master.name: master.load_cause.code for master in masters if master.load_cause}
    if names := ", ".join(name for name, code in codes.items() if code == Code.WRITES_OVERLOADED):
        sentence = f"writes keep queueing at {names}: clients send more of them than the cluster can commit"
        yield Symptom(problem(Code.WRITES_OVERLOADED, sentence), Kind.WRITES_OVERLOADED, spares_quorum=True)
    if names := ", ".join(name for name, code in codes.items() if code != Code.WRITES_OVERLOADED):
        sentence = f"the masters are overloaded: clients want more reads than {names} can answer"
        yield Symptom(problem(Code.OVERLOADED, sentence), Kind.READS_OVERLOADED, spares_quorum=True)


def _of_silence(cluster: ClusterState, master: MasterState, slave: SlaveState) -> Iterator[Symptom]:
    name = _name(master)
    if not master.unreachable:
        if slave.unreachable:
            sentence = f"the slave {name} does not answer: {slave.unreachable}"
            yield Symptom(problem(Code.PROCESS_SILENT, sentence), Kind.SLAVE_SILENT)
    elif slave.unreachable and is_connected(cluster, master):
        sentence = f"{name} does not answer here, but a router is connected to it: {master.unreachable}"
        yield Symptom(problem(Code.HOST_OUT_OF_REACH, sentence), Kind.HOST_SILENT)
    elif slave.unreachable:
        yield Symptom(problem(Code.HOST_SILENT, f"{name} does not answer: {master.unreachable}"), Kind.HOST_SILENT)
    elif slave.cannot_start_master:
        yield Symptom(_of_failed_start(slave))
    else:
        yield Symptom(problem(Code.PROCESS_SILENT, f"the master {name} does not answer: {master.unreachable}"))
        if slave.state != "serving":
            yield Symptom(_report_of(slave))


def _of_unreported(name: str, slave: SlaveState | None) -> Symptom:
    sentence = f"the master {name} has not reported to any router that answers"
    if slave is not None and slave.unreachable == NOT_LISTENING:  # the host may be on, with a slave that cannot start
        return Symptom(problem(Code.HOST_SILENT, sentence), Kind.HOST_SILENT)
    if slave is None or slave.unreachable:
        return Symptom(problem(Code.VOTERS_DOWN_OR_CUT_OFF, sentence, hosts=name), Kind.HOST_SILENT)
    if slave.cannot_start_master:
        return Symptom(_of_failed_start(slave))
    lacks_leader = slave.master_cause is not None and slave.master_cause.code == Code.NO_LEADER
    code = Code.CONTACT_MISSING if lacks_leader else Code.PROCESS_SILENT
    return Symptom(problem(code, f"{sentence}; {_report_of(slave).sentence}"))


def _of_failed_start(slave: SlaveState) -> Problem:
    return slave.start_problem(f"the master {slave.name}")


def _report_of(slave: SlaveState) -> Problem:
    cause = slave.master_cause
    why = f": {cause.sentence}" if cause and cause.code != Code.STARTING else ""
    sentence = f"the slave {slave.name or slave.address} reports that its master is {slave.shown_state}{why}"
    return problem(Code.PROCESS_SILENT, sentence)


def _title(cluster: ClusterState, router: RouterState) -> str:
    return f"the {'router' if router in cluster.routers else 'backup router'} {router.address}"


def _of_silent_routers(cluster: ClusterState) -> Iterator[Symptom]:
    slaves = {slave.name: slave for slave in (*cluster.slaves, *cluster.unreported_slaves) if not slave.unreachable}
    for router in (router for router in cluster.all_routers if router.unreachable):
        host, is_backup = cluster.host_of(router), router not in cluster.routers
        if is_backup and host in slaves and (cause := slaves[host].backup_router_cause):
            found = cause.told_as(f"{_title(cluster, router)} cannot start: {cause.sentence}")
        else:
            found = problem(Code.PROCESS_SILENT, f"{_title(cluster, router)} does not answer: {router.unreachable}")
        yield Symptom(found, Kind.BACKUP_ROUTER_SILENT if is_backup else Kind.ROUTER_SILENT, host)


def _of_master(cluster: ClusterState, found: Overview, master: MasterState) -> Iterator[Symptom]:
    """Yield what a master reports about its links, and why it rejects requests."""
    name = _name(master)
    cause = master.cause or Problem(Code.REFUSING, "reason unknown")
    others = [member.name for member in members_of(cluster) if name in member.cut_from]
    cut = Symptom(problem(Code.NETWORK_CUT, f"{name} is cut off from {', '.join(others)}"), Kind.MASTER_CUT_OFF)
    if master.link_cause:
        yield Symptom(master.link_cause)
    if master.serving:
        if master.cause:
            yield Symptom(cause.told_as(f"the master {name} refuses posts: {cause.sentence}"))
        elif found.roles[master.name] is Role.CUT_OFF:  # it has not noticed yet
            yield cut
    elif master.aside:
        kind = Kind.MASTER_CUT_OFF if master.lacks_only_a_leader else Kind.MASTER_NOT_SERVING
        yield Symptom(problem(Code.SLOW, f"the master {name} has stepped aside: {master.problem}"), kind, name, True)
    elif master.has_wrong_data:
        told = cause.told_as(f"the master {name} does not serve: {cause.sentence}")
        yield Symptom(told, Kind.MASTER_NOT_SERVING, name, True)
    elif not master.lacks_only_a_leader:
        yield Symptom(cause.told_as(f"the master {name} does not serve: {cause.sentence}"), Kind.MASTER_NOT_SERVING)
    elif found.roles[master.name] is Role.CUT_OFF or (others and found.writes is Writes.AWAIT_QUORUM):
        yield cut
    else:
        yield Symptom(cause, Kind.MASTER_LACKS_LEADER)
    if master.data_cause and master.data_cause.code == Code.DATA_DIFFERS and not master.has_wrong_data:
        serves = ", but it serves because most voters differ" if master.serving else ""
        yield Symptom(master.data_cause.told_as(master.data_cause.sentence + serves), spares_quorum=True)


def _of_reports(cluster: ClusterState, master: MasterState, slave: SlaveState) -> Iterator[Symptom]:
    """Yield what the routers and the slave lack from a master."""
    name = _name(master)
    for cause in master.router_causes:
        yield Symptom(cause.told_as(f"the master {name} cannot report to a router: {cause.sentence}"))
    for router in cluster.all_routers:
        if not router.unreachable and not any(m.connected and m.address == master.address for m in router.masters):
            sentence = f"{_title(cluster, router)} has no connection to the master {name}"
            yield Symptom(problem(Code.CONTACT_MISSING, sentence), Kind.ROUTER_LACKS_MASTER, observer=router.name)
    if slave.unreachable:
        return
    if slave.state != "serving":
        kind = Kind.SLAVE_AWAITS_MASTER if slave.state in ("unwell", "starting") else Kind.OTHER
        yield Symptom(replace(_report_of(slave), code=Code.REPORTS_DIFFER), kind)
    elif slave.master_pid != master.pid:
        sentence = f"the slave {name} watches pid {slave.master_pid}, but its master has pid {master.pid}"
        yield Symptom(problem(Code.REPORTS_DIFFER, sentence))


def _of_members(cluster: ClusterState, leader: MasterState) -> Iterator[Symptom]:
    """Compare the members in the leader's log with the settings."""
    listed = cluster.listed
    without_snapshot = [m.name for m in cluster.masters if m.cause and m.cause.code == Code.SNAPSHOTS_REJECTED]

    def differs(name: str, how: str, *, spares_quorum: bool = False) -> Symptom:
        return Symptom(problem(Code.MEMBERS_DIFFER, f"the master {name} {how}"), host=name, spares_quorum=spares_quorum)

    for m in listed.values() if leader.voters else ():
        if m.node in leader.voters:
            if m.reader:
                yield differs(m.name, "votes, but its settings make it a reader")
        elif m.node not in leader.learners:
            yield differs(m.name, "is not a member", spares_quorum=m.reader)
        elif not m.reader and m.name not in without_snapshot:  # that cause has the better advice
            yield differs(m.name, "has no vote yet")
    # A master that neither responds nor is listed has reported too, but its node is unknown.
    nameless = set(leader.voters) - {m.node for m in listed.values()}
    if (count := len(nameless) - sum(m.name not in listed for m in cluster.masters)) > 0:
        sentence = f"only {len(leader.voters) - count} of {len(leader.voters)} voters have reported to the routers"
        yield Symptom(problem(Code.VOTERS_UNKNOWN, sentence))


def _of_followers(cluster: ClusterState, leader: MasterState) -> Iterator[Symptom]:
    """Compare the leader that each serving master follows with the real one."""
    serving = [master for master in cluster.masters if master.serving]
    if len({(m.leader, m.term) for m in serving if m.name not in cluster.readers}) > 1:
        yield Symptom(problem(Code.LEADERS_DIFFER, "the masters do not agree on the leader"), Kind.LEADERS_DIFFER)
    for replica in serving:
        if replica.name in cluster.readers and (replica.leader, replica.term) != (leader.leader, leader.term):
            found = problem(Code.REPORTS_DIFFER, f"the reader {replica.name} does not know the leader")
            yield Symptom(found, Kind.REPLICA_LACKS_LEADER, replica.name, spares_quorum=True)
