"""The data on a disk says who a host is, whichever name or address the inventory gives it."""

import json
from collections.abc import Mapping
from typing import Any

import pytest

from plugins.plugin_utils.members import variables
from tests.ansible.test_preflight import ADDRESSES, FOUNDED, Facts, preflight

NODES = {"a": 1, "b": 2, "c": 3}
NO_DATA = {"founded": "", "cluster": ""}
NO_ANSWER = {"rc": 3, "stderr": "no master leads"}


def disk(node: int, listed: Mapping[str, int] = NODES, **more: object) -> Facts:
    members = {name: {"node": n, "address": f"{ADDRESSES[name]}:3011"} for name, n in listed.items()}
    return FOUNDED | {"node": node, "members": members, "runs": True, "addresses": []} | more


def answer(nodes: Mapping[str, int] = NODES, cluster: str = "c1") -> dict[str, object]:
    group = {"leader": 1, "voters": [*nodes.values()], "learners": [], "next_node": 9, "hosts": nodes, "down": []}
    return {"rc": 0, "stdout": json.dumps(group | {"cluster_id": cluster})}


def plan(other: Mapping[str, Facts], result: Mapping[str, object], part: str = "abc", **named: str) -> dict[str, Any]:
    """Plan for the masters a, b and c. `other`: the facts that differ from those of a healthy cluster."""
    seen = {name: disk(node) for name, node in NODES.items()} | dict(other)
    hostvars = {name: {"cluster_seen": seen[name], "service_ip": ADDRESSES[name], **named} for name in seen}
    return variables.plan_members(
        hostvars, {"router": ["a"], "masters": [*"abc"], "taking_part": [*part]}, True, result
    )


def nodes(found: Mapping[str, Any]) -> dict[str, int]:
    return {name: member["node"] for name, member in found["members"].items()}


# -- remove_hosts and replace_host -------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("facts", "words"),
    [
        (disk(3), "d, which has the data of the member c (node 3)"),
        (disk(0, addresses=[ADDRESSES["a"]], **NO_DATA), "d, which has the address of a"),
        (disk(0, stranded="/srv/other", **NO_DATA), "d, whose data is in /srv/other"),
    ],
)
def test_a_removed_name_on_the_wrong_machine_or_folder_is_refused(facts: Facts, words: str) -> None:
    assert words in plan({"d": facts}, answer(), remove_hosts="d").get("refused", "")


@pytest.mark.parametrize(
    ("other", "result", "words"),
    [
        ({"d": disk(4)}, answer(), "delete the service and the data of d (node 4)"),
        ({"d": disk(3, cluster="c2")}, answer(), "d keeps its files, because it has no data of this cluster"),
        ({"d": {"python": "", "error": "no Python"}}, answer(), "d keeps its files, because it cannot be inspected"),
        ({}, answer(), "d keeps its files, because it cannot be inspected"),
        ({"d": disk(4)}, NO_ANSWER, "d keeps its files, because no leader can confirm"),
    ],
)
def test_the_plan_says_what_happens_to_a_former_member(
    other: dict[str, Facts], result: dict[str, object], words: str
) -> None:
    found = plan(other, result, remove_hosts="d")
    assert [words in sentence for sentence in found["sentences"]] == [True]
    assert bool(found["leaving"]) == words.startswith("delete")


def test_a_replacement_does_not_discard_the_data_of_another_member() -> None:
    found = plan({"b": disk(3)}, answer(), replace_host="b", replace_discard="yes")
    assert "b has the data of c (node 3)" in found.get("refused", "")


def test_the_plan_names_the_foreign_data_that_a_replacement_discards() -> None:
    found = plan({"b": disk(3, cluster="c2")}, answer(), replace_host="b", replace_discard="yes")
    assert "delete the old data of b (node 3 of another cluster, c2)" in found["sentences"]


@pytest.mark.parametrize(
    ("facts", "sources"),
    [(disk(2), "ca"), (disk(0, cluster=""), "ca"), (disk(2, cluster="c2"), ""), (disk(0, **NO_DATA), "")],
)
def test_only_data_that_may_be_of_this_cluster_needs_another_valid_copy(facts: Facts, sources: str) -> None:
    found = plan({"b": facts}, answer(), replace_host="b", replace_discard="yes")
    assert [source["host"] for source in found["sources"]] == [*sources]


@pytest.mark.parametrize(
    ("planned", "now", "result", "words"),
    [
        (disk(4), disk(4), answer(), ""),
        (disk(4), disk(4), NO_ANSWER, "no master leads"),
        (disk(4), disk(4), {"rc": 0, "stdout": ""}, "has not confirmed"),
        (disk(4), disk(4), answer(NODES | {"d": 4}), "node 4 is a member"),
        (disk(4), disk(4), answer(cluster="c2"), "cluster c2"),
        (disk(4), disk(3), answer(), "other data than the plan"),
        (disk(4), {"error": "no Python"}, answer(), "no Python"),
        (disk(0, **NO_DATA), disk(0, **NO_DATA), answer(NODES | {"d": 4}), "node 4 is a member"),
    ],
)
def test_a_deletion_needs_the_planned_data_and_the_leader(
    planned: Facts, now: Facts, result: dict[str, object], words: str
) -> None:
    four = NODES | {"d": 4}
    found = plan({"a": disk(1, four), "d": planned}, answer(four), remove_hosts="d")
    problem = variables.deletion_problem(now, "d", found, result)
    assert (words in problem, bool(problem)) == (True, bool(words))


# -- exchanged names and copied disks ----------------------------------------------------------------------------------

THREE = {"masters": "abc"}


def machines(names: str, **more: object) -> dict[str, Facts]:
    """Return the facts of the machines with the nodes 1, 2 and 3, under these names."""
    return {name: disk(n, addresses=[ADDRESSES["abc"[n - 1]]], **more) for n, name in enumerate(names, 1)}


def test_exchanged_names_are_refused_before_a_stop_is_advised() -> None:
    addresses = {"a": {"ansible_host": ADDRESSES["c"]}, "c": {"ansible_host": ADDRESSES["a"]}}
    said = preflight(THREE, only=addresses, looks=machines("cba"))
    assert "a has the data of c" in said
    assert "stop.yml" not in said


@pytest.mark.parametrize("part", ["abc", "a"])
def test_exchanged_names_are_refused_without_a_leader(part: str) -> None:
    assert "a has the data of c" in plan(machines("cba", runs=False), NO_ANSWER, part).get("refused", "")


def test_a_copied_disk_is_refused_without_a_leader() -> None:
    assert "b has the data of c" in plan({"b": disk(3)}, NO_ANSWER).get("refused", "")
    unlisted = {name: disk(1, {}) for name in NODES}
    assert "a, b, c would share a node id" in plan(unlisted, NO_ANSWER).get("refused", "")


@pytest.mark.parametrize("part", ["abc", "a"])
def test_a_deploy_repairs_settings_that_give_two_hosts_one_id(part: str) -> None:
    broken = {name: disk(node, NODES | {"a": 3}, runs=False) for name, node in NODES.items()}
    assert nodes(plan(broken, NO_ANSWER, part)) == NODES


def test_a_replaced_host_may_have_a_disk_of_another_cluster() -> None:
    looks = machines("abc")
    looks["b"] |= {"cluster": "c2", "node": 3}
    assert preflight(THREE, settings={"replace_host": "b"}, looks=looks) == ""


def test_destroy_refuses_hosts_of_two_clusters() -> None:
    looks = machines("abc")
    looks["b"] |= {"cluster": "c2"}
    assert "a, c of c1; b of c2" in preflight(THREE, looks=looks, purpose="destroy")


def test_destroy_needs_the_right_names_only_if_some_hosts_stay() -> None:
    exchanged = machines("cba")
    assert preflight(THREE, looks=exchanged, purpose="destroy") == ""
    assert "a has the data of c" in preflight(THREE, looks={"a": exchanged["a"]}, purpose="destroy")


def test_destroy_knows_a_member_that_the_inventory_lacks() -> None:
    look = machines("abc")["a"]
    newer = look | {"node": 9, "members": look["members"] | {"z": look["members"]["a"] | {"node": 9}}}
    assert "a has the data of z" in preflight(THREE, looks={"a": newer}, purpose="destroy")
