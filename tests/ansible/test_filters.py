"""The filters and the lookup of the collection, without a playbook."""

import json
import runpy
import tomllib

import pytest

from plugins.lookup.differing import differs
from tests.ansible.playbook import REPOSITORY

health, layout, interrupted_restores, restore_summary = (
    runpy.run_path(str(REPOSITORY / f"plugins/filter/{name}.py"))[name]
    for name in ("health", "layout", "interrupted_restores", "restore_summary")
)


def answer(rc: int, applied: dict[str, int | None], **more: object) -> dict[str, object]:
    """The result of `sns status --json`. A master without an index does not serve."""
    masters = [{"name": name, "serving": n is not None, "applied_index": n or 0} for name, n in applied.items()]
    return {"rc": rc, "stdout": json.dumps({"leader": "a", "masters": masters, **more})}


@pytest.mark.parametrize("result", [{"skipped": True}, {"rc": 3, "stdout": ""}, {"rc": 0, "stdout": "sns: no router"}])
def test_without_an_answer_all_voters_count_as_down(result: dict[str, object]) -> None:
    found = health(result, "abc")
    assert (found["down"], found["healthy"], found["leaderless"]) == (["a", "b", "c"], False, False)


def test_a_reader_that_is_down_leaves_the_cluster_healthy_and_a_voter_does_not() -> None:
    result = answer(3, {"a": 9, "b": 4, "r": None}, voters_healthy=True)
    assert health(result, "ab")["healthy"]
    assert not health(result, "abr")["healthy"]
    assert list(health(result, "ab")["lag"].items()) == [("b", 5), ("a", 0)]


def test_a_voter_that_is_aside_is_not_down_and_so_restarts_only_in_its_turn() -> None:
    status = {"masters": [{"name": "a", "serving": False, "aside": True}], "voters_healthy": True}
    found = health({"rc": 3, "stdout": json.dumps(status)}, "a")
    assert (found["down"], found["serving"], found["healthy"]) == ([], ["a"], True)


def test_a_master_that_has_moved_serves_although_its_old_address_does_not() -> None:
    masters = [{"name": "a", "serving": serving} for serving in (False, True, False)]
    assert health({"rc": 3, "stdout": json.dumps({"masters": masters})}, "a")["down"] == []


def test_only_voters_have_backup_routers() -> None:
    hosts = {name: {"service_ip": f"10.0.0.{n}"} for n, name in enumerate("abr", 1)}
    hosts["b"]["service_public_ip"] = "203.0.113.2"
    members = {name: {"node": n, "votes": name != "r"} for n, name in enumerate("abr", 1)}
    members["gone"] = {"node": 4, "votes": True, "ip": "10.0.0.9"}
    found = layout(members, hosts, "b", {"address": 3011})
    assert found["routers"] == ["10.0.0.2", "10.0.0.1", "10.0.0.9"]
    assert found["public_routers"] == ["203.0.113.2", "10.0.0.1", "10.0.0.9"]
    assert tomllib.loads(f"members = [{', '.join(found['members'])}]")["members"] == [
        {"name": "a", "node": 1, "address": "10.0.0.1:3011", "votes": True},
        {"name": "r", "node": 3, "address": "10.0.0.3:3011", "votes": False},
        {"name": "gone", "node": 4, "address": "10.0.0.9:3011", "votes": True},
        {"name": "b", "node": 2, "address": "10.0.0.2:3011", "votes": True, "public": "203.0.113.2"},
    ]


@pytest.mark.parametrize(("router", "order"), [("a", "cba"), ("c", "abc"), ("b", "acb"), ("x", "acb")])
def test_the_host_of_the_router_is_last_in_the_succession_and_keeps_its_node_id(router: str, order: str) -> None:
    hosts = {name: {"service_ip": f"10.0.0.{n}"} for n, name in enumerate("abcx", 1)}
    nodes = {"a": 1, "c": 7, "b": 3}
    found = layout({name: {"node": node, "votes": True} for name, node in nodes.items()}, hosts, router, {})
    members = tomllib.loads(f"members = [{', '.join(found['members'])}]")["members"]
    assert members == [{"name": name, "node": nodes[name], "votes": True} for name in order]


OLD, INVITED, NEW = ("founded", "old", 50), ("invited", "new", 0), ("founded", "new", 100)


@pytest.mark.parametrize(
    ("held", "continues"),
    [
        ([OLD] * 4, False),  # nothing has stopped yet, so the log grows
        ([INVITED, OLD, OLD, OLD], True),
        ([INVITED, *[("founded", "old", 101)] * 3], False),  # started again, the log has passed the plan
        ([NEW, NEW, INVITED, INVITED], True),
        ([NEW] * 4, True),  # and not started
        ([*[("founded", "new", 101)] * 3, OLD], True),  # started without the last host
        ([("founded", "new", 101)] * 4, False),  # it is complete, and there may be new writes
    ],
)
def test_only_a_restore_that_was_interrupted_halfway_continues(
    held: list[tuple[str, str, int]], continues: bool
) -> None:
    plan = {"cluster_id": "new", "backup": "sum", "applied_index": 100}
    hosts = [{"state": state, "cluster_id": cluster, "applied_index": n, "plan": plan} for state, cluster, n in held]
    assert bool(interrupted_restores(hosts, "sum")["plans"]) is continues
    assert interrupted_restores(hosts, "another backup") == {"clusters": [], "plans": []}


def test_content_owner_and_mode_each_make_a_file_differ() -> None:
    wanted = {"sha256": "1", "owner": "root", "mode": "0644"}
    assert not differs(wanted, wanted)
    assert all(differs(wanted, found) for found in (None, *(wanted | {key: "other"} for key in wanted)))


def test_a_backup_is_compared_with_the_newest_readable_data_of_each_cluster() -> None:
    hosts = {
        "behind": {"cluster_id": "c1", "applied_index": 7, "users": 2, "posts": 7976},
        "corrupt": {"cluster_id": "c1", "applied_index": 9, "users": 3, "posts": -1},
        "other": {"cluster_id": "c2", "applied_index": 1, "users": 5, "posts": -1},
        "new": {"cluster_id": "", "applied_index": 0, "users": 0, "posts": 0},
    }
    backup = {"cluster_id": "c1", "users": 11, "posts": None, "has_checksum": True}
    assert restore_summary(backup, hosts) == [
        "backup    11 users and an unknown number of posts",
        "origin    the same cluster, c1",
        "checksum  right",
        "replaces  3 users and 7,976 posts of cluster c1 on behind, corrupt",
        "replaces  5 users and an unknown number of posts of cluster c2 on other",
        "replaces  0 users and 0 posts of no cluster on new",
    ]


def test_health_waits_only_for_masters_that_can_still_add_their_checksums() -> None:
    masters = [
        {"name": "a", "serving": True, "has_checksums": True},
        {"name": "b", "serving": True},
        {"name": "c", "serving": True, "checksum_cause": {"sentence": "c lacks room"}},
        *({"name": name, "serving": False} for name in "def"),
    ]
    slaves = [
        *({"name": name, "state": "serving", "master_incarnation": 1} for name in "abc"),
        {"name": "d", "state": "starting", "master_cause": {"code": "starting"}},
        {"name": "e", "state": "backing-off", "master_cause": {"code": "data_damaged"}},
        {"name": "f", "state": ""},
    ]
    found = health({"stdout": json.dumps({"masters": masters, "slaves": slaves})}, [])
    assert found["converting"] == ["b", "d"]
    assert ([sentence[0] for sentence in found["unconverted"]], found["unconverted"][1]) == ([*"bcdef"], "c lacks room")
