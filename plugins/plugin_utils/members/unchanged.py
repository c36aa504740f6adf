"""Plans a run that changes no member: a first deploy, or one that cannot or may not ask the leader.

Only the leader can tell a new host from one that has lost its disk. So the inventory must match the installed settings.
"""

from collections.abc import Mapping

from .disks import misplaced
from .model import Host, Member, Plan, Refused, Wish, listed, lost_data


def keep(wish: Wish, hosts: Mapping[str, Host], obstacle: str) -> Plan:
    """Return a plan without steps. Raise Refused if the inventory or the hosts need one.

    `hosts`: those that take part. `obstacle`: a sentence that says why no member can change, and what to do.
    """
    hosts = {name: hosts[name] for name in wish.hosts if name in hosts}
    if wish.replace:
        raise Refused(f"{listed(sorted(wish.replace))} was not replaced. {obstacle}")
    states = {host.state for host in hosts.values()}
    if wish.remove and "founded" not in states:
        raise Refused(
            "No host of the inventory has data. Add the new hosts to the cluster first, and then remove the old."
        )
    for cluster in sorted({host.cluster for host in hosts.values()}):
        if found := misplaced(hosts, wish.hosts, cluster):
            raise Refused(found[0])
    _check_lists(wish, hosts, obstacle)
    _check_data(wish, hosts)
    members = {name: Member(_node(name, wish, hosts), name in wish.masters) for name in wish.hosts}
    _check_ids(members)
    spared = dict.fromkeys(sorted(wish.remove), "no leader can confirm that it is no member")
    return Plan(members, wish.masters, founding=bool(states - {"founded"}), spared=spared)


def _node(name: str, wish: Wish, hosts: Mapping[str, Host]) -> int:
    """Return the id of a member. At first it is its place in the inventory. A replaced host has a higher one."""
    own = hosts[name].node if name in hosts else 0
    lists = [host.members for host in hosts.values() if name in host.members]
    known = [members[name].node for members in lists if not (own and _shares_id(name, members))]
    return max([own, *known]) or wish.hosts.index(name) + 1


def _shares_id(name: str, members: Mapping[str, Member]) -> bool:
    return any(member.node == members[name].node for other, member in members.items() if other != name)


def _check_ids(members: Mapping[str, Member]) -> None:
    if shared := [name for name in members if _shares_id(name, members)]:
        raise Refused(
            f"{listed(shared)} would share a node id. Deploy without --limit, with all hosts up. If one of their disks"
            " is a copy of another, delete its data and run playbooks/replace.yml."
        )


def _check_lists(wish: Wish, hosts: Mapping[str, Host], obstacle: str) -> None:
    """Compare the inventory with the installed lists. Those of readers can be old, because deploys skip readers."""
    installed = {name: host.members for name, host in hosts.items() if host.members}
    lists = [members for name, members in installed.items() if name in wish.masters] or list(installed.values())
    wanted = {name: name in wish.masters for name in wish.hosts}
    roles = [{name: member.votes for name, member in members.items()} for members in lists]
    # An interrupted deploy has left some lists without the new hosts. No list may have a host that would be dropped.
    dropping = [found for found in roles if not found.keys() <= wanted.keys()]
    if dropping or (roles and wanted not in roles):
        found = (dropping or roles)[0]
        raise Refused(f"The cluster has {_roles(found)}, and the inventory has {_roles(wanted)}. {obstacle}")


def _roles(votes: Mapping[str, bool]) -> str:
    masters, readers = ([name for name in votes if votes[name] is wanted] for wanted in (True, False))
    return f"the masters {listed(masters)}" + (f" and the readers {listed(readers)}" if readers else "")


def _check_data(wish: Wish, hosts: Mapping[str, Host]) -> None:
    """Check that all members create the cluster together, and only once (safety rules 7 and 13).

    If a member has no data and others do, it has lost its disk. The same is true if any host has the slave's unit.
    Every release installs that after all members have their data, and removes it before the data.
    """
    empty = [name for name, host in hosts.items() if not host.state]
    states = {host.state for host in hosts.values()}
    if empty and "founded" in states:
        if 2 * len(set(empty) & set(wish.masters)) < len(wish.masters):
            raise lost_data(empty)
        raise Refused(
            f"{listed(empty)} have no data, and replace.yml needs more than half of the masters with theirs. If they"
            " are new, run playbooks/start.yml, and deploy to all hosts. If their disks are not mounted, mount them."
            " Otherwise, restore a backup, or the data of a remaining host, into a new cluster:"
            " see 'Quorum lost for good' in docs/recovery.md."
            " To delete all data instead, run ansible-playbook playbooks/destroy.yml -e destroy_confirm=yes"
        )
    if empty and any(host.members for host in hosts.values()):
        raise Refused(
            f"{listed(empty)}: the data folder is empty, but these hosts belong to a cluster. Mount the data disks,"
            " and deploy again. If the data is lost for good, run ansible-playbook playbooks/destroy.yml"
            " -e destroy_confirm=yes, deploy, and restore a backup."
        )
    if states - {"founded"} and (absent := [name for name in wish.hosts if name not in hosts]):
        raise Refused(
            f"Creating the cluster needs all masters and readers, and this deploy leaves {listed(absent)} out: run it"
            " without --limit, with all hosts up."
        )
