"""Describes to guard.py what each playbook is about to do, from Ansible's variables.

A *survey* is the answer of one host: `SurveyFacts` in roles/cluster/files/describe_host.py.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict
from typing import Any

from . import guard
from .disks import may_have_copy
from .guard import NO_LIMIT, Change, Consent, Contents, Health
from .model import PROMOTE, REMOVE, Member, Refused, Source
from .variables import Groups, HostVars, host_from, is_true

Facts = Mapping[str, Any]
Surveys = Mapping[str, Facts]  # by host name
Intention = Mapping[str, Any]  # the variable members_intention: see roles/members/tasks/guard.yml

_NO_SOURCE = (
    "Nothing was changed, because this machine cannot check the data of any member that stays. Use an inventory with"
    " all members, and --limit, and check that you can become root on them."
)


def needs_survey(intention: Intention, hostvars: HostVars, groups: Groups) -> bool:
    """Whether anything can be at stake. A typical deploy spares the time."""
    if intention["playbook"] != "deploy":
        return True
    plan = intention["plan"]
    change = _deploy(plan, hostvars, groups, {})
    has_limit = any(limit != NO_LIMIT for limit in change.wanted_limits.values())
    return not plan["founding"] and (change.touches_members or has_limit or bool(plan["sources"]))


def verdict(intention: Intention, hostvars: HostVars, groups: Groups, results: Sequence[Facts]) -> dict[str, Any]:
    """Return `refused`, or else the confirmed `losses`, the `sources` of which one must be valid, and the members."""
    playbook, hosts, surveys = intention["playbook"], intention["hosts"], _surveys(results)
    seen = {name: hostvars[name]["cluster_seen"] for name in hosts if "cluster_seen" in hostvars[name]}
    ids = [intention.get("plan", {}).get("cluster"), *(one["cluster"] for one in (*seen.values(), *surveys.values()))]
    cluster = next(filter(None, ids), "")
    masters = _masters(surveys, cluster)
    health, contents, sources = _health(masters), _contents(surveys, cluster), []
    voters, installed = frozenset(groups.get("masters", ())), _limits(surveys, "limit_posts")
    for name in installed.keys() & masters.keys():  # a master that has yet to restart runs with an older limit
        installed[name] = min(installed[name], _limit(masters[name].get("retention_posts", 0)))
    if playbook == "deploy":
        change, sources = _deploy(intention["plan"], hostvars, groups, installed), intention["plan"]["sources"]
    elif playbook == "destroy":
        change = _destroy(hosts, groups.get("slaves", ()), {**surveys, **seen}, masters, cluster)
        staying = sorted((health.working & surveys.keys()) - change.wiped) if change.wiped else []
        sources = [asdict(Source(name, True, False, change.voters == {name})) for name in staying]
    elif playbook == "rollback":
        saved = {name: limit for name, limit in _limits(surveys, "saved_limit_posts").items() if name in hosts}
        change = Change(voters, voters, installed_limits=installed, wanted_limits=installed | saved)
    else:
        change, backup = Change(voters, voters, wanted_limits=installed), intention["backup"]
        contents = Contents(backup["users"], backup["posts"], _limit(backup["limit_posts"]))
    consent = Consent(is_true(intention.get("destroy_confirm")), str(intention.get("retention_confirm")))
    try:
        losses = guard.check(change, health, contents, consent)
    except Refused as e:
        return {"refused": str(e)}
    if playbook == "destroy" and change.wiped and not sources:
        return {"refused": _NO_SOURCE}
    return {"losses": losses, "sources": sources, "wiped": sorted(change.wiped), "voters": sorted(change.voters)}


def _deploy(plan: Facts, hostvars: HostVars, groups: Groups, installed: Mapping[str, float]) -> Change:
    """Also an upgrade, whose plan has no steps."""
    voters = frozenset(plan["voters"])
    removed = {step["host"] for step in plan["before"] if step["option"] == REMOVE}
    # A host outside --limit keeps its limit. One that cannot be asked will get that of the inventory some day.
    wanted = {
        name: _limit(hostvars[name]["members_limit_posts"])
        if name in groups["taking_part"]
        else installed.get(name) or _limit(hostvars[name].get("master_retention_posts", 0))
        for name in voters
    }
    return Change(
        voters_before=frozenset(plan["voters_before"] or voters),
        voters=voters,
        wiped=frozenset(one["host"] for one in plan["leaving"] if one["host"] in removed),
        rebuilt=frozenset(one["host"] for one in (*plan["emptied"], *plan["between"])),
        gains_voters=any(step["option"] == PROMOTE for step in plan["after"]),
        installed_limits=installed,
        wanted_limits=wanted,
    )


def _destroy(hosts: Sequence[str], slaves: Iterable[str], facts: Surveys, masters: Surveys, cluster: str) -> Change:
    """The inventory can be stale, so hosts count by their data, and members by what the cluster reports."""
    copies = {name: one for name, one in facts.items() if may_have_copy(host_from(one), cluster)}
    doomed = {name: one for name, one in copies.items() if name in hosts}
    staying = {name: one for name, one in copies.items() if name not in hosts}
    silent = {name for name in slaves if name not in facts and any(name in one["members"] for one in doomed.values())}
    running = {name for name, one in masters.items() if all(one["node"] != data["node"] for data in doomed.values())}
    if not {*staying, *silent, *running} - set(hosts):
        return Change(frozenset(), frozenset(), uninstalled=tuple(hosts), is_total=bool(doomed))
    members = _members(masters, staying or doomed)
    wiped = {
        name
        for host, data in doomed.items()
        for name, member in members.items()
        if (member.node == data["node"] if data["node"] else name == host)
    }
    voters = frozenset(name for name, member in members.items() if member.votes)
    return Change(voters, voters, wiped=frozenset(wiped), uninstalled=tuple(hosts))


def _members(masters: Surveys, hosts: Surveys) -> dict[str, Member]:
    """Return the members that the leader reports, or else those that these hosts list."""
    for leader in (one for one in masters.values() if one["role"] == "leader"):
        nodes = {one["name"]: one["node"] for one in leader["listed"]}
        known = {*leader["voters"], *leader["learners"]}
        return {name: Member(node, node in leader["voters"]) for name, node in nodes.items() if node in known}
    return {name: member for one in hosts.values() for name, member in host_from(one).members.items()}


def _surveys(results: Sequence[Facts]) -> Surveys:
    """Return the answers of the hosts that gave one, by name."""
    lines = [(one["item"], line) for one in results for line in one.get("stdout", "").splitlines()]
    return {name: json.loads(line) for name, line in lines if line.startswith('{"status": ')}


def _masters(surveys: Surveys, cluster: str) -> Surveys:
    """Return the masters of this cluster that have answered `sns status` on the host that has reached the most."""
    reported = (survey["status"].get("masters", ()) for survey in surveys.values())
    views = [{one["name"]: one for one in found if cluster and one.get("cluster_id") == cluster} for found in reported]
    return max(views, key=lambda view: len(_health(view).working), default={})


def _health(masters: Surveys) -> Health:
    causes = {name: one.get("data_cause") or one.get("cause") or {} for name, one in masters.items()}
    wrong = frozenset(name for name, cause in causes.items() if cause.get("code") == "data_differs")
    return Health(
        working=wrong | {name for name, one in masters.items() if one["serving"] or one.get("aside")},
        wrong=wrong,
        dispute=next((cause["sentence"] for cause in causes.values() if cause.get("code") == "data_disputed"), ""),
    )


def _contents(surveys: Surveys, cluster: str) -> Contents:
    """Use the most advanced copy that can be counted."""
    copies = [survey["data"] for survey in surveys.values() if survey["data"].get("cluster_id") == cluster]
    counted = [one for one in copies if one["users"] >= 0 and one.get("posts", -1) >= 0]
    if newest := max(counted, key=lambda one: one["applied_index"], default=None):
        return Contents(newest["users"], newest["posts"], _limit(newest.get("limit_posts")))
    return Contents()


def _limits(surveys: Surveys, key: str) -> dict[str, float]:
    return {name: limit for name, survey in surveys.items() if (limit := _limit(survey[key]))}


def _limit(setting: Any) -> Any:
    """0 means no limit, as do the huge numbers with which a database says so. None stays."""
    if setting is None:
        return None
    return int(setting) if 0 < int(setting) < 1 << 61 else NO_LIMIT
