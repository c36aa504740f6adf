"""Identifies hosts by their data, and decides which data may be deleted.

The cluster id and the node id in a data folder identify a host. A name or an address in the inventory is only a
claim: names get exchanged, addresses are used again, and disks are copied.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from .model import Consensus, Deletion, Host, Refused


def misplaced(hosts: Mapping[str, Host], names: Collection[str], cluster: str) -> list[str]:
    """Return a sentence for each host that has the data of another one of `names`. This needs no leader."""
    of_cluster = {name: host for name, host in hosts.items() if host.cluster == cluster}
    lists = [host.members for host in of_cluster.values()]
    newest = {name: max((members[name].node for members in lists if name in members), default=0) for name in names}
    found = []
    for name, host in of_cluster.items():
        owners = [owner for owner in names if newest[owner] == host.node]
        if host.node and owners and name not in owners:
            found.append(has_data_of(name, owners[0], host.node))
    return found


def has_data_of(name: str, owner: str, node: int) -> str:
    return (
        f"{name} has the data of {owner} (node {node}): correct the names and addresses in the inventory, or mount the"
        f" right disks. If that data is a copy, delete it on {name}. To rename a host, remove it and add it again."
    )


def replacement(name: str, host: Host, cluster: str, staying: Mapping[int, str]) -> Deletion:
    """Return the deletion of a replaced host's data. Raise Refused. `staying`: the members that remain, by node id."""
    if host.cluster == cluster and host.node in staying:
        raise Refused(has_data_of(name, staying[host.node], host.node))
    return Deletion(name, host.cluster, host.node)


def removal(name: str, host: Host, cluster: str, staying: Mapping[int, str], *, is_member: bool) -> Deletion | None:
    """Return the deletion for a host in remove_hosts; None if it has nothing of this cluster. Raise Refused."""
    remedy = f"Nothing was changed: correct the address of {name}, or delete {name} from the inventory."
    if host.cluster == cluster and host.node in staying:
        member = f"{staying[host.node]} (node {host.node})"
        raise Refused(f"remove_hosts names {name}, which has the data of the member {member}. {remedy}")
    if host.alias:
        raise Refused(f"remove_hosts names {name}, which has the address of {host.alias}. {remedy}")
    if host.stranded:
        raise Refused(
            f"remove_hosts names {name}, whose data is in {host.stranded}. Nothing was changed: set tinysns_data to"
            " that folder for this host, which does not get the variables of its former group."
        )
    # The inventory can also list hosts of other clusters. A member that has lost its disk is known by its name.
    is_of_cluster = host.cluster == cluster if host.state else is_member
    return Deletion(name, host.cluster, host.node) if is_of_cluster else None


def may_have_copy(host: Host, cluster: str) -> bool:
    """Whether this host has data of the cluster, or data whose cluster.json is too corrupt to tell."""
    return host.state == "founded" and host.cluster in (cluster, "")


def confirm(planned: Deletion, host: Host, group: Consensus, cluster: str, old_nodes: Collection[int]) -> None:
    """Check a deletion just before it happens. Raise Refused. `old_nodes`: the ids that the host's name had."""
    if (host.cluster, host.node) != (planned.cluster, planned.node):
        raise Refused("it has other data than the plan has found")
    if group.cluster != cluster:
        raise Refused(f"the leader that answered belongs to the cluster {group.cluster}")
    if members := group.nodes & {*old_nodes, host.node if host.cluster == cluster else 0}:
        raise Refused(f"the leader reports that node {min(members)} is a member")
