"""Turn the answers of processes into the input of overview.py.

Routers supply the evidence about the network, which takes them seconds. In a playground, its files of cuts do.
"""

from collections.abc import Mapping
from dataclasses import replace

from tinysns.operators.overview import Member, Overview, Role, overview
from tinysns.operators.states import ClusterState, MasterState
from tinysns.rpc.reasons import NOT_LISTENING
from tinysns.runtime.cut_files import cut_from


def overview_of(cluster: ClusterState) -> Overview:
    members = members_of(cluster)
    if all(member.absence for member in members):  # only masters know which of them vote
        return overview(members, 0)
    return overview(members, len(cluster.voters) or sum(member.votes for member in members))


def leader_of(cluster: ClusterState) -> MasterState | None:
    """Return the leader of the overview, if it has answered."""
    name = overview_of(cluster).leader
    return max((m for m in cluster.masters if m.leads and m.name == name), key=lambda m: m.term, default=None)


def members_of(cluster: ClusterState) -> list[Member]:
    """Return one member for each name. While a host changes its address, the master that answers counts."""
    listed, voters, removed = cluster.listed, cluster.voters, cluster.removed
    masters = {m.name: m for m in sorted(cluster.masters, key=lambda m: not m.unreachable) if m not in removed}
    nodes = {name: one.node for name, one in listed.items()} | {name: m.node for name, m in masters.items() if m.node}
    names = {node: name for name, node in nodes.items() if node}
    hosts = sorted({*masters, *cluster.unreported})
    cuts = cut_from(cluster.cuts, hosts) if cluster.cuts is not None else _seen_by_routers(cluster, masters)
    slaves = (*cluster.slaves, *cluster.unreported_slaves)
    failing = {slave.name: slave.master_cause for slave in slaves if slave.cannot_start_master}
    members = []
    for name in hosts:
        votes = nodes[name] in voters if voters and name in nodes else name not in cluster.readers
        member = Member(name, votes, cut_from=cuts.get(name, frozenset()))
        master = masters.get(name)
        if (cause := failing.get(name)) and (master is None or master.unreachable):
            absence = Role.STARTING if cause.is_of_repair else Role.CANNOT_START
            members.append(replace(member, absence=absence, may_work=cause.is_of_repair))
        elif master is None or master.unreachable:
            members.append(replace(member, absence=Role.SILENT, may_work=_may_work(cluster, name, master)))
        else:
            members.append(with_answer(member, master, names))
    return members


def _may_work(cluster: ClusterState, name: str, master: MasterState | None) -> bool:
    """Whether a master that does not answer may work for the others. `master`: None if no router knows it."""
    if master is not None:
        return master.unreachable != NOT_LISTENING or is_connected(cluster, master)
    slave = cluster.slave_of_unreported(name)
    return slave is None or bool(slave.unreachable or slave.master_incarnation)


def with_answer(member: Member, master: MasterState, names: Mapping[int, str]) -> Member:
    """Add what the master reports. `names`: of the hosts, by node id."""
    return replace(
        member,
        leader=member.name if master.leads else names.get(master.leader, ""),
        term=master.term,
        serving=master.serving,
        aside=master.aside or master.has_wrong_data,
        refuses_posts=master.serving and bool(master.problem),
    )


def is_connected(cluster: ClusterState, master: MasterState) -> bool:
    """Whether any router receives the reports of this master."""
    return any(m.connected and m.address == master.address for r in cluster.all_routers for m in r.masters)


def _seen_by_routers(cluster: ClusterState, masters: dict[str, MasterState]) -> dict[str, frozenset[str]]:
    """Return for each host the others that answer, although the router of one lacks the master of the other.

    Routers use other ports than consensus. So this counts only if one of the two masters has lost its leader.
    """
    answering = {name: master for name, master in masters.items() if not master.unreachable}
    lost = {name for name, master in answering.items() if not master.leader and not master.serving}
    cuts = []
    for router in cluster.all_routers:
        connected = {m.name for m in router.masters if m.connected}
        if router.name in connected & answering.keys():  # else it is starting
            cuts += [{router.name, other} for other in answering.keys() - connected if lost & {router.name, other}]
    return {name: frozenset(other for other in masters if {name, other} in cuts) for name in masters}
