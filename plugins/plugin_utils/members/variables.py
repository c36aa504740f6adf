"""Translates between Ansible's variables and a plan."""

import json
from collections.abc import Mapping
from dataclasses import asdict
from typing import Any

from .changes import change
from .model import Consensus, Host, Member, Refused, Wish, listed
from .unchanged import keep

HostVars = Mapping[str, Mapping[str, Any]]
Groups = Mapping[str, list[str]]


def names(value: object) -> frozenset[str]:
    """Return the hosts in a variable such as remove_hosts: a list, or text with commas."""
    words = value if isinstance(value, list) else str(value or "").split(",")
    return frozenset(str(word).strip() for word in words) - {""}


def witness(hostvars: HostVars, groups: Groups, may_change: bool) -> str:
    """Return the host on which to run `sns members`. It is empty if this run cannot change members anyway."""
    wish, facts = _wish(hostvars, groups), _facts(hostvars, groups)
    if _obstacle(wish, facts, may_change):
        return ""
    return min(_running(wish, facts), key=lambda name: (name not in wish.masters, facts[name]["node"] or 0))


def plan_members(hostvars: HostVars, groups: Groups, may_change: bool, answer: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of a Plan and its `sentences`, or only `refused`. `answer`: of `sns members --json`."""
    wish, facts = _wish(hostvars, groups), _facts(hostvars, groups)
    hosts = {name: _host(found) for name, found in facts.items()}
    try:
        if answer.get("rc") == 0:
            plan = change(wish, hosts, _consensus(json.loads(answer["stdout"])))
        else:
            plan = keep(wish, hosts, _obstacle(wish, facts, may_change) or _no_leader(answer))
    except Refused as e:
        return {"refused": str(e)}
    fields = {name: list(value) if isinstance(value, tuple) else value for name, value in asdict(plan).items()}
    return fields | {"sentences": plan.sentences()}


def _wish(hostvars: HostVars, groups: Groups) -> Wish:
    given = hostvars[groups["masters"][0]]
    return Wish(
        masters=tuple(groups["masters"]),
        readers=tuple(groups.get("readers", ())),
        remove=names(given.get("remove_hosts")),
        move=names(given.get("move_hosts")),
        replace=names(given.get("replace_host")),
        discard=str(given.get("replace_discard")).lower() in ("true", "yes", "on", "1"),
    )


def _facts(hostvars: HostVars, groups: Groups) -> dict[str, Mapping[str, Any]]:
    return {name: hostvars[name]["cluster_seen"] for name in groups["taking_part"]}


def _host(facts: Mapping[str, Any]) -> Host:
    members = {name: Member(found["node"], found.get("votes", True)) for name, found in facts["members"].items()}
    return Host(facts["founded"], facts["cluster"], facts["node"] or 0, members)


def _consensus(answer: Mapping[str, Any]) -> Consensus:
    return Consensus(
        cluster=answer["cluster_id"],
        leader=answer["leader"],
        voters=frozenset(answer["voters"]),
        learners=frozenset(answer["learners"]),
        serving=frozenset(node for name, node in answer["hosts"].items() if name not in answer["down"]),
        next_node=answer.get("next_node") or max(answer["voters"] + answer["learners"]) + 1,
        is_old_release=not answer.get("next_node"),
    )


def _running(wish: Wish, facts: Mapping[str, Mapping[str, Any]]) -> list[str]:
    return [name for name, found in facts.items() if found["runs"] and found["founded"] and name not in wish.replace]


def _obstacle(wish: Wish, facts: Mapping[str, Mapping[str, Any]], may_change: bool) -> str:
    """Return why this run cannot change members, and what to do. It is empty if the leader can be asked."""
    if not may_change:
        return "Only deploy.yml changes the members: run it first, or use the old inventory."
    if absent := [name for name in wish.masters if name not in facts]:
        return (
            f"A change of members needs all masters, and this deploy leaves {listed(absent)} out. Run it without"
            " --limit, with all hosts up. Take a host that is lost for good out of the inventory: see docs/hosts.md."
        )
    if any(found["founded"] == "invited" for name, found in facts.items() if name not in wish.replace):
        return "A first deploy or a restore was interrupted: finish it with the old inventory first."
    if not _running(wish, facts):
        return "A change of members needs a running cluster: run playbooks/start.yml with the old inventory first."
    return ""


def _no_leader(answer: Mapping[str, Any]) -> str:
    return (
        "A change of members needs a quorum of masters: start the others first. If they are lost for good, see"
        f" docs/backups.md. ({answer.get('stderr') or answer.get('msg')})"
    )
