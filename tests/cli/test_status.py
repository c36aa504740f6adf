"""`sns status` shows every process, and fails with a sentence when something is unhealthy."""

import json
from typing import Any

import pytest
from google.protobuf.message import Message

from tests.cli.conftest import Sns
from tests.client.double import Service
from tinysns.operators import status
from tinysns.rpc import calls
from tinysns.wire.v1 import master_pb2, router_pb2, slave_pb2


def test_a_healthy_service_is_reported_as_healthy(service: Service, sns: Sns) -> None:
    sns("login", "ada")
    result = sns("status")
    assert (result.exit_code, result.stderr) == (0, "")
    lines = [line.split() for line in result.output.splitlines()]
    assert [line[1] for line in lines[1:-2]] == ["router", "master", "slave", "master", "slave", "master", "slave"]
    assert result.output.endswith("3 of 3: h1 leads. A write needs 2 of 3 hosts, so 1 may fail.\n")
    assert lines[2][:6] == ["h1", "master", "4000", "1", "leader", "1"]
    assert lines[4][:6] == ["h2", "master", "4000", "1", "standby", "1"]
    assert max(len(line) for line in result.output.splitlines()) <= 80


def test_json_holds_everything(service: Service, sns: Sns) -> None:
    found = json.loads(sns("status", "--json").output)
    assert (found["leader"], found["term"], found["problems"]) == ("h1", 1, [])
    assert [m["role"] for m in found["masters"]] == ["leader", "follower", "follower"]
    assert [s["restarts"] for s in found["slaves"]] == [2, 2, 2]


def test_dead_processes_are_listed_with_the_reason(service: Service, sns: Sns) -> None:
    service.do(service.cluster.masters[2].kill())
    service.do(service.cluster.slaves[1].kill())
    service.cluster.masters[1].refusing = "its disk is full"
    result = sns("status")
    assert result.exit_code == 3
    assert result.stdout.count("no answer") == 2
    assert "not serving" in result.stdout
    assert result.stderr.splitlines() == [
        "sns: unhealthy:",
        "- the slave h2 does not answer: nothing listens there; the master h2 does not serve: its disk is full."
        " Next: run `sns why` on h2.",
        "- the master h3 does not answer: nothing listens there. Next: run `sns why` on h3.",
    ]


def test_no_leader_is_unhealthy(service: Service, sns: Sns) -> None:
    service.do(service.cluster.masters[0].kill())
    result = sns("status")
    assert result.exit_code == 3
    cause = result.stderr.splitlines()[1]
    assert cause.startswith("- no master leads, so writes wait")
    assert cause.endswith("Next: bring back h1.")


def full(message: Message) -> Message:
    """Sets each field: texts to the field's name, numbers to its own number, roles to `leader`."""
    for field in message.DESCRIPTOR.fields:
        held = getattr(message, field.name)
        if field.message_type and field.message_type.GetOptions().map_entry:
            held["name"] = field.name
            continue
        if field.message_type:
            full(held.add() if hasattr(held, "add") else held)
            continue
        values = {field.CPPTYPE_STRING: field.name, field.CPPTYPE_BOOL: True, field.CPPTYPE_ENUM: master_pb2.LEADER}
        value: Any = values.get(field.cpp_type, field.number)
        if hasattr(held, "append"):
            held.append(value)
        else:
            setattr(message, field.name, value)
    return message


ROUTER = {
    "address": "127.0.0.1:3010",
    "unreachable": "",
    "name": "router_name",
    "pid": 3,
    "started_unix_ns": 2,
    "masters": [{"address": "address", "name": "name", "connected": True, "slave": "slave", "applied_index": 11}],
    "routers": ["routers"],
    "slaves": {"name": "slaves"},
}
CAUSE = {"code": "code", "sentence": "sentence", "fields": {"name": "fields"}}
EXPECTED = {
    "leader": "name",
    "term": 12,
    "problems": [
        "only 0 of 1 voters have reported to the routers",
        "the master name is not a member; sentence; the master name refuses posts: sentence; "
        "the master name cannot report to a router: sentence; "
        "the slave name reports that its master is state: sentence",
        "the masters are overloaded: clients want more reads than name can answer",
    ],
    "routers": [ROUTER, {**ROUTER, "address": "routers"}],
    "masters": [
        {
            "address": "address",
            "unreachable": "",
            "name": "name",
            "node": 3,
            "cluster_id": "cluster_id",
            "pid": 6,
            "incarnation": 5,
            "serving": True,
            "problem": "problem",
            "role": "leader",
            "leader": 10,
            "leader_address": "leader_address",
            "term": 12,
            "first_index": 13,
            "last_index": 14,
            "commit_index": 15,
            "applied_index": 16,
            "users": 17,
            "posts_delivered": 18,
            "open_streams": 19,
            "local_reads": 20,
            "forwarded_writes": 21,
            "local_writes": 22,
            "snapshots_installed": 23,
            "free_bytes": 24,
            "resident_bytes": 25,
            "release": "release",
            "started_unix_ns": 28,
            "voters": [36],
            "learners": [37],
            "router_problems": ["router_problems"],
            "reader": True,
            "next_node": 44,
            "listed": [{"name": "name", "node": 2, "reader": True}],
            "level": 50,
            "release_level": 51,
            "aside": True,
            "cause": CAUSE,
            "router_causes": [CAUSE],
            "link_cause": CAUSE,
            "load_cause": CAUSE,
            "data_cause": CAUSE,
            "compared_seconds_ago": 58.0,
            "has_checksums": True,
            "checksum_cause": CAUSE,
            "recent_repairs": 61,
            "repair_cause": CAUSE,
            "retention_posts": 40,
        }
    ],
    "slaves": [
        {
            "address": "slave",
            "unreachable": "",
            "name": "name",
            "pid": 2,
            "state": "state",
            "master_pid": 4,
            "master_incarnation": 5,
            "adopted": True,
            "restarts": 7,
            "last_exit": "last_exit",
            "next_start_in_seconds": 9.0,
            "started_unix_ns": 10,
            "release": "release",
            "master_problem": "master_problem",
            "master_cause": CAUSE,
            "backup_router_cause": CAUSE,
        }
    ],
    "backup_routers": [],
    "unreported_slaves": [],
}


def test_json_fields_keep_their_names_and_places(sns: Sns, monkeypatch: pytest.MonkeyPatch) -> None:
    replies = {
        calls.known_masters: full(router_pb2.Masters()),
        calls.master_status: full(master_pb2.MasterStatus()),
        calls.slave_status: full(slave_pb2.SlaveStatus()),
    }

    async def ask(address: str, call: Any, *_: object) -> Message:
        return replies[call]

    monkeypatch.setattr(status, "_ask", ask)
    result = sns("status", "--json", "--router", "127.0.0.1:3010")
    assert result.exit_code == 3
    steps = json.loads(result.stdout)["next_steps"]
    assert len(steps) == len(EXPECTED["problems"])
    roles = {"next_steps": steps, "voters_healthy": False, "spare_voters": -1, "readers": ["name"]}
    codes = {"problem_codes": ["voters_unknown", "members_differ", "overloaded"]}
    assert result.stdout == json.dumps(EXPECTED | roles | codes) + "\n"
