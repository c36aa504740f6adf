"""The creation of a member, interrupted at every step."""

import json
import os
from pathlib import Path

import pytest
from msgspec.structs import replace

from tests.storage.logs import Log, lose_first_page
from tinysns.master import founding
from tinysns.master.member_data import Damaged, mark_damage, open_member
from tinysns.replication.interface import RolledBack
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import MasterSettings, Member
from tinysns.storage.schema import StateError, StateLocked
from tinysns.storage.state import StateMachine


def settings(folder: Path, size: int = 3) -> MasterSettings:
    data = folder / "data"
    data.mkdir(exist_ok=True)
    members = tuple(Member(f"h{n}", n, *(f"127.0.0.1:{100 * i + n}" for i in range(3))) for n in range(1, size + 1))
    return MasterSettings(
        name="h1", listen="127.0.0.1:1", data=data, runtime=folder, members=members, routers=("127.0.0.1:9",)
    )


class Interrupted(Exception):
    """A kill at this step."""


def interrupt(*_: object, **__: object) -> None:
    raise Interrupted


def test_a_host_is_empty_then_invited_then_a_member(tmp_path: Path) -> None:
    host = settings(tmp_path)
    assert founding.status(host) == ("empty", "")
    founding.invite(host, "c1")
    founding.invite(host, "c1")
    assert founding.status(host) == ("invited", "c1")
    founding.confirm(host)
    founding.confirm(host)
    assert founding.status(host) == ("founded", "c1")
    assert founding.membership(host) == founding.Membership("c1", 1)
    with pytest.raises(CannotStart, match="founded already"):
        founding.invite(host, "c1")


@pytest.mark.parametrize("step", ["create", "replace_durably"])
def test_a_confirmation_that_was_interrupted_goes_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    host = settings(tmp_path)
    founding.invite(host, "c1")
    with monkeypatch.context() as patch:
        patch.setattr(*((StateMachine, step) if step == "create" else (founding, step)), interrupt)
        with pytest.raises(Interrupted):
            founding.confirm(host)
    assert founding.status(host) == ("invited", "c1")
    founding.confirm(host)
    assert founding.status(host) == ("founded", "c1")


def test_an_interrupted_confirmation_does_not_go_on_with_other_members(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    founding.invite(settings(tmp_path), "c1")
    with monkeypatch.context() as patch:
        patch.setattr(StateMachine, "create", interrupt)
        with pytest.raises(Interrupted):
            founding.confirm(settings(tmp_path))
    with pytest.raises(CannotStart, match=r"voters \[1, 2, 3\]"):
        founding.confirm(settings(tmp_path, size=4))
    founding.confirm(settings(tmp_path))


def test_a_used_state_is_never_created_again(tmp_path: Path) -> None:
    """cluster.json was lost, which is the only proof that this host is a member."""
    host = settings(tmp_path)
    founding.invite(host, "c1")
    founding.confirm(host)
    state = StateMachine.open(host.data / "state", "c1")
    state.apply([], 7)
    state.close()
    os.rename(host.data / "cluster.json", host.data / "invitation.json")
    with pytest.raises(CannotStart, match="used"):
        founding.confirm(host)


def test_no_member_is_created_without_an_invitation(tmp_path: Path) -> None:
    with pytest.raises(CannotStart, match="no invitation"):
        founding.confirm(settings(tmp_path))
    with pytest.raises(CannotStart, match="holds no member"):
        founding.membership(settings(tmp_path))


def test_the_data_of_another_node_is_noticed(tmp_path: Path) -> None:
    host = settings(tmp_path)
    founding.invite(host, "c1")
    founding.confirm(host)
    others = tuple(replace(m, node=m.node + 4) for m in host.members)
    with pytest.raises(CannotStart, match="belongs to node 1, but the settings have node 5"):
        founding.membership(replace(host, members=others))
    founding.membership(replace(host, members=(host.me, *others[1:])))  # others were replaced


@pytest.mark.parametrize("step", ["create", "replace_durably", None])
def test_an_empty_host_joins_and_an_interruption_changes_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str | None
) -> None:
    host = settings(tmp_path)
    with monkeypatch.context() as patch:
        if step:
            patch.setattr(*((StateMachine, step) if step == "create" else (founding, step)), interrupt)
            with pytest.raises(Interrupted):
                founding.join(host, "c1")
    for _ in range(2):
        founding.join(host, "c1")
    assert founding.status(host) == ("founded", "c1")
    with pytest.raises(CannotStart, match="founded already, in cluster c1"):
        founding.join(host, "c2")


def test_an_older_copy_of_the_data_does_not_start_again(tmp_path: Path) -> None:
    host = settings(tmp_path)
    founding.join(host, "c1")
    mark_damage(host, RolledBack(peer=2, incarnation=9))
    with pytest.raises(Damaged, match=r"as member 2 .* incarnation 9 .*replace.yml -e replace_host=h1"):
        founding.membership(host)


def test_every_start_reports_damage_that_a_write_found_in_the_state(tmp_path: Path) -> None:
    host = settings(tmp_path)
    founding.join(host, "c1")
    (database,) = (host.data / "state").glob("*/sns.db")
    lose_first_page(database, "posts")
    log = Log(state := StateMachine.open(host.data / "state", "c1"))  # no start reads all posts
    log.login("ann")
    with pytest.raises(StateError) as found:
        log.post("ann", "x")
    state.close()
    mark_damage(host, found.value)
    for incarnation in (2, 3):
        with pytest.raises(
            Damaged, match=r"sns.db is damaged or its disk[^;]*; [^;]*dmesg[^;]*replace.yml -e replace_host=h1"
        ):
            open_member(host, "c1", incarnation)


def test_the_only_master_is_not_advised_to_discard_its_data(tmp_path: Path) -> None:
    message = str(Damaged(settings(tmp_path, size=1), "a page is damaged"))
    assert "backup" in message
    assert "replace_discard" not in message


def test_incarnations_grow_and_a_damaged_count_is_reported(tmp_path: Path) -> None:
    assert [founding.next_incarnation(tmp_path) for _ in range(3)] == [1, 2, 3]
    for text in ("", "-5", "9" * 25):
        (tmp_path / "incarnation").write_text(text)
        with pytest.raises(CannotStart, match="incarnation is damaged"):
            founding.next_incarnation(tmp_path)


@pytest.mark.parametrize("content", ["", "[]", json.dumps({"cluster_id": "c1"})])
def test_a_damaged_membership_is_reported(tmp_path: Path, content: str) -> None:
    host = settings(tmp_path)
    (host.data / "cluster.json").write_text(content)
    with pytest.raises(CannotStart, match="damaged"):
        founding.membership(host)


def test_a_locked_state_does_not_count_as_damaged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def locked(*_: object) -> StateMachine:
        raise StateLocked(tmp_path, "sqlite3 (pid 7)")

    monkeypatch.setattr(StateMachine, "open", locked)
    with pytest.raises(CannotStart, match=r"^sqlite3 \(pid 7\) holds a lock on the state"):
        open_member(settings(tmp_path), "c1", 1)


def test_a_new_member_leaves_no_database_open(tmp_path: Path) -> None:
    founding.join(settings(tmp_path), "c1")
    assert [path.name for path in tmp_path.rglob("sns.db*")] == ["sns.db"]


def test_an_interrupted_confirmation_goes_on_with_another_order_of_succession(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = settings(tmp_path)
    founding.invite(host, "c1")
    with monkeypatch.context() as patch:
        patch.setattr(StateMachine, "create", interrupt)
        with pytest.raises(Interrupted):
            founding.confirm(host)
    founding.confirm(replace(host, members=host.members[::-1]))
    assert founding.membership(host) == founding.Membership("c1", 1)
