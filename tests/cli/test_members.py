"""`sns members` shows who is a member, and lets the leader change it step by step."""

import json

from tests.cli.conftest import Sns
from tests.client.double import Service
from tinysns.domain.membership import Part


def test_the_members_are_shown(service: Service, sns: Sns) -> None:
    service.cluster.voters = {1, 2, 7}
    result = sns("members")
    assert result.exit_code == 0, result.stderr
    assert [line.strip().split(maxsplit=2) for line in result.output.splitlines()[1:]] == [
        ["1", "h1", "leader"], ["2", "h2", "voter"], ["3", "h3", "not a member"], ["7", "(no", "answer)  voter"],
    ]  # fmt: skip
    found = json.loads(sns("members", "--json").output)
    hosts = {"h1": 1, "h2": 2, "h3": 3}
    group = {"cluster_id": "", "leader": 1, "voters": [1, 2, 7], "learners": []}
    assert found == {**group, "hosts": hosts, "down": [], "readers": [], "next_node": 8}


def test_a_member_is_removed_and_another_added(service: Service, sns: Sns) -> None:
    service.cluster.voters = {1, 2, 7}
    result = sns("members", "--remove", "7", "--promote", "3", "--json")
    assert result.exit_code == 0, result.stderr
    assert json.loads(result.output)["voters"] == [1, 2, 3]
    asked = [(7, Part.NONE), (7, Part.NONE), (3, Part.LEARNER), (3, Part.VOTER)]
    assert service.cluster.changes == asked, "what got lost is asked for again"
    sns("members", "--promote", "3")
    assert service.cluster.changes == asked, "what is done is not asked for"


def test_an_unsafe_change_is_reported(service: Service, sns: Sns) -> None:
    service.cluster.masters[0].refusing = "the leader has no contact to h2"
    result = sns("members", "--remove", "3")
    assert (result.exit_code, result.stderr) == (
        1, "sns: nothing was changed: the leader has no contact to h2\n",
    )  # fmt: skip


def test_a_voter_becomes_a_reader_and_a_voter_again(service: Service, sns: Sns) -> None:
    assert json.loads(sns("members", "--reader", "3", "--json").output)["learners"] == [3]
    asked = len(service.cluster.changes)
    assert json.loads(sns("members", "--promote", "3", "--json").output)["voters"] == [1, 2, 3]
    assert service.cluster.changes[asked:] == [(3, Part.VOTER)]
