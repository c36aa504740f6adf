"""The unary writes of tinysns.v1.Sns take effect once for each key, on masters without consensus (support.py)."""

import asyncio
import uuid
from pathlib import Path

import pytest

from tests.service.support import Member, Writer, fails, members
from tests.waiting import until
from tinysns.domain import levels, writes
from tinysns.domain.names import MAX_BATCH_POSTS
from tinysns.wire.v1 import sns_pb2

WRITES = {
    "Login": {"user": "cy"},
    "Register": {"user": "cy", "token_sha256": 32 * b"\1"},
    "SignUp": {"user": "cy", "token_sha256": 32 * b"\1"},
    "Follow": {"user": "ann", "target": "bob"},
    "Unfollow": {"user": "bob", "target": "ann"},
    "CreatePost": {"author": "ann", "texts": ["a", "b"]},
}


def call(master: Member, method: str, key: str | None = None, metadata=None, **fields):
    """Without `fields`, make a write that succeeds after `prepare`."""
    request = getattr(sns_pb2, f"{method}Request")(
        key=str(uuid.uuid4()) if key is None else key, **fields or WRITES[method]
    )
    return getattr(master.sns, method)(request, metadata=metadata)


async def prepare(master: Member) -> None:
    await master.login("ann", "bob")
    await master.follow("bob", "ann")


async def texts(master: Member) -> list[str]:
    return [post.text for post in (await master.sns.GetPosts(sns_pb2.PostsRequest(author="ann", forwards=True))).posts]


@pytest.mark.parametrize("method", WRITES)
async def test_a_retry_gets_the_first_reply_from_any_master(tmp_path: Path, method: str) -> None:
    async with members(tmp_path, 2) as (one, other):
        await prepare(one)
        first, concurrent = await asyncio.gather(call(one, method, "key"), call(other, method, "key"))
        assert await call(other, method, "key") == concurrent == first
        assert await texts(one) == (["a", "b"] if method == "CreatePost" else [])


async def test_replies_name_a_new_user_and_the_position_of_the_first_post(master: Member) -> None:
    assert [(await call(master, "Login", user="ann")).is_new for _ in range(2)] == [True, False]
    position = (await call(master, "CreatePost")).position
    page = await master.sns.GetPosts(sns_pb2.PostsRequest(author="ann", forwards=True))
    assert [post.position for post in page.posts] == [position, position + 1]


@pytest.mark.parametrize("unfollow_key", ["another", "late"])
async def test_a_late_copy_of_a_follow_cannot_undo_an_unfollow(master: Member, unfollow_key: str) -> None:
    await prepare(master)
    await call(master, "Follow", "late")
    await call(master, "Unfollow", unfollow_key, **WRITES["Follow"])
    await call(master, "Follow", "late")
    assert (await master.sns.List(sns_pb2.ListRequest(user="ann"))).following == []


def test_one_key_names_another_write_for_each_kind_and_argument() -> None:
    all_writes = [
        *(writes.Login(user) for user in "ab"),
        *(kind("a", target) for kind in (writes.Follow, writes.Unfollow) for target in "bc"),
        *(writes.Post("a", texts) for texts in (("b",), ("follow", "b"), ('["follow", "b"]',))),
        *(writes.Register("a", token) for token in (b"", 32 * b"\1")),
        *(writes.Deletion("a", position) for position in (1, 2)),
    ]
    assert len({writes.session_of_key(write, key) for write in all_writes for key in "kl"}) == 2 * len(all_writes)


def test_keys_have_the_sessions_under_which_earlier_releases_stored_them() -> None:
    stored = {
        writes.Login("a"): 0x0B1100F3ECC990F3,
        writes.Follow("a", "b"): 0x1E58094B90FBD12D,
        writes.Unfollow("a", "b"): 0x2BCCA1BBB0CE733A,
        writes.Post("a", ("b", "é")): 0xB9BCCBB1AAF4195C,
        writes.Register("a", 32 * b"\1"): 0x3401382D098C98D2,
        writes.Register("a", b""): 0x925DCF73D8EE456E,
        writes.Deletion("a", 7): 0xBF31EBFDFF29E1F1,
    }
    assert {write: writes.session_of_key(write, "k") for write in stored} == stored


async def test_a_key_on_a_stream_is_the_same_key(master: Member) -> None:
    await prepare(master)
    reply = await call(master, "CreatePost", "key")
    session = writes.session_of_key(writes.Post("ann", ("a", "b")), "key")
    writer = Writer(master, 7)
    await writer.send(writer.command(keyed=sns_pb2.Command(session=session, post=WRITES["CreatePost"])))
    assert [answer.position for answer in await writer.answers(1)] == [reply.position]
    assert await texts(master) == ["a", "b"]


@pytest.mark.parametrize(
    ("method", "fields", "code", "reason"),
    [
        ("CreatePost", {"author": "nobody", "texts": ["x"]}, "NOT_FOUND", "UNKNOWN_USER"),
        ("Follow", {"user": "ann", "target": "nobody"}, "NOT_FOUND", "UNKNOWN_USER"),
        ("Follow", {"user": "bob", "target": "ann"}, "ALREADY_EXISTS", "ALREADY_FOLLOWING"),
        ("Unfollow", {"user": "ann", "target": "bob"}, "NOT_FOUND", "NOT_FOLLOWING"),
        ("Unfollow", {"user": "ann", "target": "ann"}, "INVALID_ARGUMENT", "INVALID_TARGET"),
        ("Login", {"user": "owned"}, "PERMISSION_DENIED", "DENIED"),
        ("Login", {"user": "no name"}, "INVALID_ARGUMENT", "REFUSED"),
        ("Register", {"user": "ann", "token_sha256": b"short"}, "INVALID_ARGUMENT", "REFUSED"),
        ("Register", {"user": "ann"}, "INVALID_ARGUMENT", "REFUSED"),
        ("Register", {"user": "dee"}, "INVALID_ARGUMENT", "REFUSED"),
        ("Register", {"user": "dee", "revoke": True}, "NOT_FOUND", "UNKNOWN_USER"),
        ("SignUp", {"user": "dee"}, "INVALID_ARGUMENT", "REFUSED"),
        ("SignUp", {"user": "ann", "token_sha256": bytes(32)}, "ALREADY_EXISTS", "NAME_TAKEN"),
        ("SignUp", {"user": "owned", "token_sha256": bytes(32)}, "ALREADY_EXISTS", "NAME_TAKEN"),
        ("CreatePost", {"author": "ann"}, "INVALID_ARGUMENT", "REFUSED"),
        ("CreatePost", {"author": "ann", "texts": (MAX_BATCH_POSTS + 1) * ["x"]}, "INVALID_ARGUMENT", "REFUSED"),
        ("Login", {"metadata": [("authorization", "Bearer x")]}, "PERMISSION_DENIED", "TOKEN_WITHOUT_TLS"),
    ],
)
async def test_a_rejection_is_a_definite_status_also_for_a_retry(
    master: Member, method: str, fields: dict, code: str, reason: str
) -> None:
    await prepare(master)
    await master.register("owned")
    for _ in range(2):
        assert await fails(call(master, method, "key", **fields), code) == (reason, True)
        await master.login("nobody")


@pytest.mark.parametrize("method", WRITES)
async def test_a_write_without_a_key_does_not_enter_the_log(master: Member, method: str) -> None:
    assert await fails(call(master, method, ""), "INVALID_ARGUMENT", "`key`") == ("NO_KEY", True)
    assert master.submitter.applied_index == master.submitter.waits == 0


async def test_a_deletion_needs_no_key_and_only_a_key_repeats_its_reply(master: Member) -> None:
    await prepare(master)
    first = (await call(master, "CreatePost")).position
    for position, key, found in ((first, "", [True, False]), (first + 1, "key", [True, True])):
        assert [(await call(master, "DeletePost", key, author="ann", position=position)).found for _ in "12"] == found
    assert await texts(master) == []
    await master.register("ann")
    assert await fails(call(master, "DeletePost", "", author="ann", position=1), "PERMISSION_DENIED") == (
        "DENIED",
        True,
    )


async def test_a_write_is_rejected_below_its_level(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(writes.KINDS, writes.Login, writes.KINDS[writes.Login]._replace(level=levels.NEWEST + 1))
    assert await fails(call(master, "Login"), "FAILED_PRECONDITION", "finish_upgrade.yml") == ("UPGRADE_NEEDED", False)
    master.submitter.level += 1
    assert (await call(master, "Login")).is_new


async def test_a_temporary_failure_is_indefinite_because_an_earlier_attempt_may_take_effect(tmp_path: Path) -> None:
    async with members(tmp_path, 2) as (first, second):
        await prepare(first)
        first.submitter.stop_applying()
        attempt = call(first, "CreatePost", "key")
        await until(lambda: first.submitter.waits)
        first.submitter.refuse("no leader")
        assert await fails(attempt, "UNAVAILABLE") == ("NOT_SERVING", False)
        assert await fails(call(first, "CreatePost", "key"), "UNAVAILABLE") == ("NOT_SERVING", False)
        second.submitter.overload = "too many writes"
        assert await fails(call(second, "CreatePost", "key"), "RESOURCE_EXHAUSTED") == ("OVERLOADED", False)
        assert await texts(second) == ["a", "b"]
        counted = {labels: count for labels, count in first.counters.requests.totals.items() if count}
        assert counted == {("write", "unavailable"): 2}


async def test_a_call_without_a_deadline_waits_for_a_limited_time(tmp_path: Path) -> None:
    async with members(tmp_path, hold_seconds=0.05) as (master,):
        master.submitter.stop_applying()
        assert await fails(call(master, "Login"), "UNAVAILABLE", "0.05 s") == ("NOT_SERVING", False)


@pytest.mark.parametrize(
    ("answer", "code", "info"),
    [
        (writes.Answer(writes.Outcome.NO_SPACE), "RESOURCE_EXHAUSTED", ("NO_SPACE", True)),
        (writes.Answer(writes.Outcome.NO_SPACE, expected=1), "RESOURCE_EXHAUSTED", ("NO_SPACE", False)),
        (writes.Answer(writes.Outcome.SESSION_EXPIRED), "UNAVAILABLE", ("NOT_SERVING", False)),
        (writes.Answer(writes.Outcome.INVALID), "UNAVAILABLE", ("NOT_SERVING", False)),
    ],
)
async def test_no_outcome_of_a_post_that_was_not_stored_looks_like_a_success(
    master: Member, answer: writes.Answer, code: str, info: tuple[str, bool]
) -> None:
    master.submitter.submit = lambda _: asyncio.sleep(0, answer)
    assert await fails(call(master, "CreatePost"), code) == info
