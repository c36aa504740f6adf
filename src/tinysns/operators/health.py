"""The definition of a healthy cluster: each reason why it is not. domain/advice.py has the next steps.

`sns status`, the playbooks, chaos tests and benchmarks all use this definition, through `ClusterStatus.problems`.

A cluster is healthy if all processes respond and serve, one master leads, and the members are those of the settings.
One fault usually has several symptoms, so the findings are made in four steps:

1. Removed masters get one finding each, and their hosts are not examined further.
2. symptoms.py classifies the state of every remaining process, and compares those that respond.
3. A symptom is dropped if another one explains it. All precedence between symptoms is in the two tables below, with one
   exception: playbooks go on despite a read replica's problem, so it never hides one that must stop them.
4. The symptoms of one host are joined into one finding, which has the code of the first.

A symptom is hidden only by another symptom, and the tables have no cycle, so a cluster with any symptom has a finding.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from tinysns.domain.problems import Code, Problem, problem
from tinysns.operators.states import ClusterState, MasterState, RouterState
from tinysns.operators.symptoms import Kind, Symptom, symptoms_of

_NOT_SERVING = (Kind.MASTER_CUT_OFF, Kind.MASTER_LACKS_LEADER, Kind.MASTER_NOT_SERVING)

# Causes on the symptom's own host, or of the whole cluster. A cause counts even if it is hidden itself.
HIDDEN_BY: Mapping[Kind, tuple[Kind, ...]] = {
    Kind.ROUTER_SILENT: (Kind.HOST_SILENT,),
    Kind.BACKUP_ROUTER_SILENT: (Kind.HOST_SILENT, Kind.SLAVE_SILENT),
    Kind.ROUTER_LACKS_MASTER: _NOT_SERVING,
    Kind.SLAVE_AWAITS_MASTER: _NOT_SERVING,
    Kind.MASTER_LACKS_LEADER: (Kind.NO_LEADER,),
    Kind.REPLICA_LACKS_LEADER: (Kind.LEADERS_DIFFER,),
    Kind.READS_OVERLOADED: (Kind.WRITES_OVERLOADED,),  # queueing writes also delay the reads of other masters
}
# Causes on the host that has observed the symptom, such as a router's host that has lost its network.
HIDDEN_BY_OBSERVER: Mapping[Kind, tuple[Kind, ...]] = {
    Kind.ROUTER_LACKS_MASTER: (Kind.MASTER_CUT_OFF, Kind.MASTER_LACKS_LEADER),
}


@dataclass(frozen=True, slots=True)
class Finding:
    """One reason why a cluster is not healthy. `host`: empty for all.

    `spares_quorum`: it costs no vote, so it stops no write, deploy or rolling restart. That holds for the problems of
    read replicas, for masters that have stepped aside or have different data, and for an overload.
    """

    problem: Problem
    spares_quorum: bool = False
    host: str = ""

    @property
    def sentence(self) -> str:
        return self.problem.sentence


def findings_of(cluster: ClusterState) -> Iterator[Finding]:
    """Yield the findings of the whole cluster, then removed masters, then one for each host, and last an overload."""
    removed = [Finding(of_removed(master, cluster.masters), master.reader) for master in cluster.removed]
    cluster = _without_removed(cluster)
    symptoms = list(symptoms_of(cluster))
    shown = [symptom for symptom in symptoms if not _is_hidden(symptom, symptoms, cluster.readers)]
    of_cluster = [Finding(symptom.problem, symptom.spares_quorum) for symptom in shown if not symptom.host]
    yield from (finding for finding in of_cluster if not finding.spares_quorum)
    yield from removed
    for host in dict.fromkeys(symptom.host for symptom in shown if symptom.host):
        yield _joined(host, [symptom for symptom in shown if symptom.host == host])
    yield from (finding for finding in of_cluster if finding.spares_quorum)


def _is_hidden(symptom: Symptom, symptoms: Sequence[Symptom], replicas: Sequence[str]) -> bool:
    return any(
        cause.kind in table.get(symptom.kind, ()) and cause.host in ("", host)
        for table, host in ((HIDDEN_BY, symptom.host), (HIDDEN_BY_OBSERVER, symptom.observer))
        for cause in symptoms
        if symptom.spares_quorum or cause.host not in replicas
    )


def _joined(host: str, symptoms: Sequence[Symptom]) -> Finding:
    joined = symptoms[0].problem.told_as("; ".join(symptom.problem.sentence for symptom in symptoms), host=host)
    return Finding(joined, all(symptom.spares_quorum for symptom in symptoms), host)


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
