"""Plans the changes of members, from the inventory and the members that the leader reports.

These hold after every step, wherever a deploy is interrupted. tests/ansible/test_members.py checks them.

- A majority of the voters serves, and there are at most MAX_VOTERS.
- The list of every voter has all other voters.
- A node id belongs to one data folder, for ever. A host without data gets an id that no list contains.
- No member leaves, changes its role or loses data unless the operator has named its host.
- The data of a member that stays is never deleted, whichever name the inventory gives its host.
"""

from collections.abc import Mapping
from itertools import count, takewhile

from . import disks
from .model import (
    MAX_VOTERS,
    MIN_VOTERS_FOR_A_FAILURE,
    Consensus,
    Deletion,
    Host,
    Member,
    Plan,
    Refused,
    Step,
    Wish,
    listed,
    lost_data,
    replace_command,
)


def change(wish: Wish, hosts: Mapping[str, Host], group: Consensus, former: Mapping[str, Host]) -> Plan:
    """Return the plan, which may have no steps. Raise Refused.

    `hosts`: those that take part, with all masters. `former`: those in remove_hosts that could be inspected.
    """
    return _Planner(wish, hosts, group).plan(former)


class _Planner:
    def __init__(self, wish: Wish, hosts: Mapping[str, Host], group: Consensus) -> None:
        self._wish, self._hosts, self._group = wish, hosts, group
        # The lists of members. Those of voters come last, and win: a reader may have missed a deploy.
        members = [host for host in hosts.values() if host.node in group.nodes and host.cluster == group.cluster]
        self._lists = [host.members for host in sorted(members, key=lambda host: host.node in group.voters)]
        self._listed = {name: member for members in self._lists for name, member in members.items()}
        names = {host.node: name for name, host in hosts.items() if host in members}
        names |= {member.node: name for members in self._lists for name, member in members.items()}
        self._names = {node: names.get(node, "") for node in sorted(group.nodes)}
        self._nodes = {name: node for node, name in self._names.items()}

    def plan(self, former: Mapping[str, Host]) -> Plan:
        wish, group = self._wish, self._group
        self._check_names()
        joining = self._joining()
        members = self._members(joining)
        dismissals = self._dismissals(members)
        moves = self._moves(members)
        additions = self._additions(members)
        intact = self._intact(additions)
        before = self._in_safe_order(dismissals + moves)
        # The cluster accepts new ids only in ascending order.
        between = tuple(takewhile(lambda step: step.option == "admit" and step.host in wish.replace, additions))
        after = tuple(additions[len(between) :])
        promoted = {step.node for step in moves if step.option == "admit"}
        staying = [name for name in wish.masters if members[name].node in group.voters | promoted]
        voters = (*staying, *(step.host for step in between))
        if before or additions:
            self._check_quorum({name: members[name].node for name in staying})
            self._check_restarts(voters, before, after)
        kept = {member.node: name for name, member in members.items()}
        emptied = [name for name in joining if name in wish.replace]
        leaving, spared = self._removals(former, kept)
        return Plan(
            members,
            voters,
            cluster=group.cluster,
            witness=staying[0],
            before=before,
            between=between,
            after=after,
            emptied=tuple(disks.replacement(name, self._hosts[name], group.cluster, kept) for name in emptied),
            intact=intact,
            joining=joining,
            leaving=leaving,
            spared=spared,
        )

    # -- who is who ----------------------------------------------------------------------------------------------------

    def _check_names(self) -> None:
        wish = self._wish
        if unnamed := [node for node, name in self._names.items() if not name]:
            raise Refused(
                f"Node {unnamed[0]} is a member, but no host's settings name it. If its host is gone, run"
                f" `sudo sns members --dismiss {unnamed[0]}` on a master, and deploy again."
            )
        if both := sorted(wish.remove & set(wish.hosts)):
            raise Refused(
                f"remove_hosts names {listed(both)}: take it out of the groups `masters` and `readers` first."
            )
        if strangers := sorted(wish.replace - (self._listed.keys() & set(wish.hosts))):
            raise Refused(f"{listed(strangers)} was not replaced, because it is no member. deploy.yml adds a new host.")
        if absent := sorted(wish.replace - self._hosts.keys()):
            raise Refused(
                f"Nothing was changed, because {listed(absent)} must answer over SSH to become a member again: boot it,"
                " or put the new machine's address into the inventory."
            )

    def _joining(self) -> tuple[str, ...]:
        """Return the hosts that need new data, in the order in which they join. Check the data of all others."""
        wish, joining = self._wish, []
        for name in filter(self._hosts.__contains__, wish.hosts):
            if self._hosts[name].state != "founded" or (wish.discard and name in wish.replace):
                joining.append(name)
            else:
                self._check_data(name, self._hosts[name])
        if lost := [name for name in joining if name in self._nodes and name not in wish.replace]:
            raise lost_data(lost)
        return tuple(sorted(joining, key=lambda name: (name in wish.readers, name not in wish.replace)))

    def _check_data(self, name: str, host: Host) -> None:
        group = self._group
        is_waiting = host.node >= group.next_node and name not in self._nodes
        if host.cluster == group.cluster and (is_waiting or self._names.get(host.node) == name):
            return
        if host.cluster == group.cluster and host.node in group.nodes:
            raise Refused(disks.has_data_of(name, self._names[host.node], host.node))
        remedy = f"take it out of its group, deploy with -e remove_hosts={name}, and then add it again"
        if name in self._listed:
            remedy = f"run {replace_command([name])} -e replace_discard=yes"
        raise Refused(f"{name} has data that belongs to no member of this cluster. To delete that data, {remedy}")

    def _members(self, joining: tuple[str, ...]) -> dict[str, Member]:
        seen = [member.node for host in self._hosts.values() for member in host.members.values()]
        seen += [host.node for host in self._hosts.values()]
        nodes = {name: member.node for name, member in self._listed.items()} | self._nodes
        nodes |= {name: host.node for name, host in self._hosts.items()}
        nodes |= zip(joining, count(max(self._group.next_node, max(seen) + 1)), strict=False)
        if unknown := [name for name in self._wish.hosts if name not in nodes]:
            raise Refused(
                f"{listed(unknown)} is new, and must answer over SSH to be added: boot it, and leave out --limit."
            )
        return {name: Member(nodes[name], name in self._wish.masters) for name in self._wish.hosts}

    def _removals(
        self, former: Mapping[str, Host], kept: Mapping[int, str]
    ) -> tuple[tuple[Deletion, ...], dict[str, str]]:
        """Return the deletions on the hosts in remove_hosts, and why each of the other ones keeps its files."""
        deletions, spared = [], {}
        for name in sorted(self._wish.remove):
            if name not in former:
                spared[name] = "it cannot be inspected. If it returns, list it in the inventory and repeat this command"
            elif found := disks.removal(name, former[name], self._group.cluster, kept, is_member=name in self._nodes):
                deletions.append(found)
            elif former[name].state or former[name].members:
                spared[name] = "it has no data of this cluster"
        return tuple(deletions), spared

    # -- the steps -----------------------------------------------------------------------------------------------------

    def _dismissals(self, members: Mapping[str, Member]) -> list[Step]:
        kept = {member.node for member in members.values()}
        steps = [Step("dismiss", name, node) for node, name in self._names.items() if node not in kept]
        if leaving := [step.host for step in steps if step.host not in members]:
            self._check_release()
            if not self._wish.remove.issuperset(leaving):
                raise Refused(
                    f"The inventory lacks the members {listed(leaving)}. To remove them from the cluster and delete"
                    f" their data, add -e remove_hosts={','.join(leaving)}"
                )
        return steps

    def _moves(self, members: Mapping[str, Member]) -> list[Step]:
        group, steps = self._group, []
        for name, member in members.items():
            if member.node in group.voters and not member.votes:
                steps.append(Step("reader", name, member.node))
            elif member.node in group.learners and member.votes and not self._is_becoming_voter(name):
                steps.append(Step("admit", name, member.node))
        if moving := [step.host for step in steps]:
            self._check_release()
            if not self._wish.move.issuperset(moving):
                raise Refused(
                    f"The inventory moves {listed(moving)} between the groups `masters` and `readers`. To confirm"
                    f" this, add -e move_hosts={','.join(moving)}"
                )
        if outdated := [step.host for step in steps if step.option == "admit" and not self._knows_voters(step.host)]:
            raise Refused(
                f"{listed(outdated)} has missed a deploy, and cannot connect to all voters. Deploy once with it in the"
                " group `readers`, and then move it."
            )
        return steps

    def _knows_voters(self, name: str) -> bool:
        return all(self._names[node] in self._hosts[name].members for node in self._group.voters)

    def _is_becoming_voter(self, name: str) -> bool:
        """Check whether this learner is a new voter whose addition was interrupted, and no reader."""
        return name not in self._listed or self._listed[name].votes

    def _additions(self, members: Mapping[str, Member]) -> list[Step]:
        group, steps = self._group, []
        for name, member in members.items():
            is_unfinished = member.node in group.learners and member.votes and self._is_becoming_voter(name)
            if name in self._hosts and (member.node not in group.nodes or is_unfinished):
                steps.append(Step("admit" if member.votes else "reader", name, member.node))
        return sorted(steps, key=lambda step: step.node)

    def _in_safe_order(self, steps: list[Step]) -> tuple[Step, ...]:
        """Order the steps so that as many voters as possible serve. The leader leaves last, and so hands over once."""
        group = self._group
        promotions = [step for step in steps if step.option == "admit"]
        losses = [step for step in steps if step.option != "admit" and step.node in group.voters & group.serving]
        losses.sort(key=lambda step: step.node == group.leader)
        ordered = [step for step in steps if step not in promotions + losses]
        voters = len(group.voters - {step.node for step in ordered})
        while promotions or losses:
            grows = bool(promotions) and voters < MAX_VOTERS
            ordered.append((promotions if grows else losses).pop(0))
            voters += 1 if grows else -1
        return tuple(ordered)

    # -- refusals ------------------------------------------------------------------------------------------------------

    def _check_release(self) -> None:
        if self._group.is_old_release:
            raise Refused(
                "The running release cannot remove or move hosts: run playbooks/upgrade.yml with the old inventory."
            )

    def _intact(self, additions: list[Step]) -> tuple[str, ...]:
        """Return the hosts to replace that are members and serve, as after a run that was interrupted near its end."""
        members = sorted(self._wish.replace - {step.host for step in additions})
        if down := [name for name in members if self._nodes[name] not in self._group.serving]:
            raise Refused(
                f"{listed(down)} was not replaced, because it has its data and is a member. If its journal reports that"
                " the data cannot be used, add -e replace_discard=yes to delete it."
            )
        return tuple(members)

    def _check_quorum(self, staying: Mapping[str, int]) -> None:
        """Require that all remaining voters serve: each of them restarts, and the others then carry the cluster."""
        if not staying:
            raise Refused(
                "No voter would remain to hold the data. First add the new hosts to the group `readers` and deploy."
                " Then move them to `masters`."
            )
        if down := [name for name, node in staying.items() if node not in self._group.serving]:
            raise Refused(
                f"No member was changed, because {listed(down)} does not serve, and the cluster could lose its quorum."
                " Repair that host first. If it is lost for good, replace or remove it in the same run."
            )

    def _check_restarts(self, voters: tuple[str, ...], before: tuple[Step, ...], after: tuple[Step, ...]) -> None:
        """Refuse to give up healthy voters whose successors can join only after the restarts, if that stops writes."""
        healthy = self._group.voters & self._group.serving
        leaving = [step.host for step in before if step.node in healthy and step.host not in voters]
        new = [step.host for step in after if step.option == "admit"]
        if leaving and new and len(voters) < MIN_VOTERS_FOR_A_FAILURE:
            raise Refused(
                f"Without {listed(leaving)}, too few voters would remain until {listed(new)} can vote. Deploy twice:"
                f" first keep {listed(leaving)}, and add {listed(new)} to the group `readers`. Then make this change."
            )
