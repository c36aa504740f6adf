"""The replies to unary calls of course clients, word for word, on masters and on routers."""

import grpc
import pytest

from tests.course.clients import CHAT
from tests.course.conftest import Port
from tests.course_replies import CASES, REPLIES, UNFOLLOW
from tests.service.support import Member, NativeTimeline, fails
from tests.waiting import until
from tinysns.course.interfaces import interfaces
from tinysns.course.texts import DIALECTS, SPRING2019
from tinysns.service import call_limits, course_backend
from tinysns.service.reads import queries
from tinysns.wire.v1 import sns_pb2

JOIN = {"Follow": "Join", "UnFollow": "Leave"}
ROOMS = "hw2.MessengerServer/List"


@pytest.mark.parametrize(
    ("service", "names", "dialect", "settings"),
    [
        *(("csce438.SNSService", {}, name, {"dialect": name}) for name in REPLIES if name != "2026"),
        ("csce662.SNSService", {}, "fall2023", {}),
        ("csce662.SNSService", {}, "spring2020", {"dialect": "spring2020"}),
        ("csce_dsc.SNSService", {"Login": "Connect"}, "fall2022", {"dialect": "fall2022"}),
        ("hw2.MessengerServer", JOIN, "fall2023", {"dialect": "fall2023"}),
        ("csce_dsc.SNSService", {"Login": "Connect"}, "2026", {}),
        ("hw2.MessengerServer", JOIN, "hw2", {}),
        ("hw4.MessengerServer", JOIN, "hw2", {}),
    ],
)
async def test_each_call_has_the_reply_of_its_dialect(
    master: Member, port: Port, service: str, names: dict[str, str], dialect: str
) -> None:
    for number, case in enumerate(CASES):
        await master.login(f"{number}ann", f"{number}bob", f"{number}cem")
        await master.follow(f"{number}ann", f"{number}bob")
        user, *arguments = (name.format(number) for name in (case.user, *case.arguments))
        reply = await port.ask(f"{service}/{names.get(case.call, case.call)}", user, *arguments)
        assert reply == REPLIES[dialect][case.reply].format(user), case


@pytest.mark.parametrize("settings", [{"dialect": name} for name in DIALECTS])
async def test_unfollow_in_another_spelling_has_its_own_replies(port: Port, friends: None) -> None:
    for target, reply in (("ann", "unfollowed"), ("ann", "unfollow not followed"), ("cem", "unfollow unknown")):
        assert await port.ask("Unfollow", "follower", target) == UNFOLLOW[reply]


async def test_every_method_of_the_proto_files_is_served(port: Port) -> None:
    for interface in interfaces(SPRING2019):
        (service,) = interface.proto.DESCRIPTOR.services_by_name.values()
        for method in service.methods:
            code = await port.call(f"{service.full_name}/{method.name}").code()
            assert code is not grpc.StatusCode.UNIMPLEMENTED, method.full_name


async def test_valid_names_are_the_same_in_all_interfaces(port: Port) -> None:
    for name in ("x", "x" * 64, "Ab_c-9.z", "-", "..."):
        assert await port.ask("Login", name) == "Login Successful!"
        assert await port.ask("hw2.MessengerServer/Login", name) == f"Welcome Back {name}"


async def test_a_heartbeat_in_either_form_is_answered_even_without_a_leader(master: Member, port: Port) -> None:
    master.submitter.refuse("no leader")
    for user in ("", "ann"):
        reply = await port.call("csce_dsc.SNSService/Heartbeat", user, metadata=(("username", "ann"),))
        assert reply.SerializeToString() == b""


@pytest.mark.parametrize("settings", [{"dialect": "fall2022", "single_login": True}, {"single_login": True}])
async def test_single_login_refuses_a_user_with_an_open_timeline(
    master: Member, port: Port, friends: None, settings: dict
) -> None:
    for timeline in (port.timeline, lambda user: port.timeline(user, CHAT), lambda user: NativeTimeline(master, user)):
        async with timeline("ann"):
            if "dialect" in settings:
                assert await port.ask("Login", "ann") == "you have already joined"
            else:
                assert await port.ask("csce662.SNSService/Login", "ann") == "FAILURE_ALREADY_EXISTS"
                assert await port.ask("csce_dsc.SNSService/Connect", "ann") == "you are already connected"
            assert await port.ask("Login", "bob") == "Welcome Back bob"
        await until(lambda: master.counters.open_streams == 0)
        assert await port.ask("Login", "ann") == "Welcome Back ann"


async def test_login_can_be_repeated_before_every_command(port: Port, friends: None) -> None:
    async with port.timeline("ann"):
        assert await port.ask("Login", "ann") == "Welcome Back ann"
    for text in ("Follow Successful", "Follow Failed -- Already Following User"):
        for user in ("ann", "ann", "bob"):
            assert await port.ask("Login", user) == f"Welcome Back {user}"
        assert await port.ask("Follow", "ann", "bob") == text


async def test_lists_are_sorted_and_everyone_follows_themselves(master: Member, port: Port) -> None:
    assert not (await port.call("GetFollowerInfo")).info
    await master.login("cem", "ann", "bob")
    await master.follow("cem", "ann", "bob")
    await master.follow("bob", "ann")
    await master.follow("ann", "bob")
    await master.unfollow("ann", "bob")
    users = ["ann", "bob", "cem"]
    # In hw2, the second list has the followed users instead of the followers.
    for method, user, names in (("List", "bob", ["bob", "cem"]), (ROOMS, "bob", ["ann", "bob"]), (ROOMS, "cem", users)):
        reply = await port.call(method, user)
        assert (reply.all_users, reply.followers) == (users, names)
    assert dict((await port.call("GetFollowerInfo", "whoever")).info) == {
        "ann": "followers: ann, bob, cem; following: ann",
        "bob": "followers: bob, cem; following: ann, bob",
        "cem": "followers: cem; following: ann, bob, cem",
    }


async def test_the_list_of_an_unknown_user_is_not_found(port: Port) -> None:
    for call in (port.call("List", "eve"), port.call(ROOMS, "eve")):
        assert await fails(call, "NOT_FOUND") == ("UNKNOWN_USER", True)
        assert await call.details() == "there is no user 'eve'; log in with that name first"


@pytest.mark.parametrize(
    ("path", "raw", "word"),
    [
        pytest.param("/csce438.SNSService/Login", b"\xff\xff", "csce438.Request", id="malformed"),
        pytest.param("/hw2.MessengerServer/Login", b"\x12\x01\xff" * 101, "UTF-8", id="too many fields to repair"),
    ],
)
async def test_a_broken_message_is_refused_with_a_sentence(port: Port, path: str, raw: bytes, word: str) -> None:
    assert await fails(port.channel.unary_unary(path)(raw), "INVALID_ARGUMENT", word) == ("BROKEN_MESSAGE", True)


async def test_a_reply_that_fits_into_no_message_is_an_error(
    master: Member, port: Port, monkeypatch: pytest.MonkeyPatch
) -> None:
    await master.login("ann", "b" * 64)
    monkeypatch.setattr(call_limits, "MAX_MESSAGE_BYTES", 64)
    for call in (master.sns.List(sns_pb2.ListRequest(user="ann")), port.call("GetFollowerInfo")):
        assert await fails(call, "RESOURCE_EXHAUSTED", "64 bytes") == ("TOO_LONG", True)


async def test_lists_that_exceed_a_message_are_not_read(
    master: Member, port: Port, monkeypatch: pytest.MonkeyPatch
) -> None:
    await master.login("ann", "bob")
    for missing_bytes, code in ((1, "RESOURCE_EXHAUSTED"), (0, "OK")):
        monkeypatch.setattr(queries, "MAX_MESSAGE_BYTES", 6 - missing_bytes)
        # Follower info has each name three times.
        monkeypatch.setattr(course_backend, "MAX_MESSAGE_BYTES", 3 * 6 - missing_bytes)
        calls = [master.sns.List(sns_pb2.ListRequest(user="ann")), port.call("GetFollowerInfo")]
        for call in calls:
            assert (await call.code()).name == code
    assert len((await calls[-1]).info) == 2


async def test_a_list_that_fits_into_no_message_has_as_many_names_as_fit_and_says_so(
    master: Member, port: Port, monkeypatch: pytest.MonkeyPatch
) -> None:
    users = [
        "a",
        "b" * 10,
        "c" * 18,
        "d" * 10,
        "e" * 18,
        "f",
        "g" * 64,
    ]  # 10 and 18 are also the tags of the two fields
    await master.login(*users)
    for user in users[1:]:
        await master.follow(user, "a")
    monkeypatch.setattr("tinysns.storage.lookups.MAX_PAGE_USERS", 2)
    monkeypatch.setattr(course_backend, "CUT_NOTE", ". .")
    for max_bytes in (*range(16, 80), 200, 271, 272):
        for module in (queries, course_backend):
            monkeypatch.setattr(module, "MAX_MESSAGE_BYTES", max_bytes)
        reply = await port.call("List", "a")
        assert reply.ByteSize() <= max_bytes
        for names in (reply.all_users, reply.followers):
            assert names in (users, [*users[: max(1, len(names) - 1)], ". ."])
        missing = [name for name in users if name not in reply.all_users]
        assert all(reply.ByteSize() + 2 + len(name) > max_bytes for name in missing[:1])
    assert (reply.all_users, reply.followers) == (users, users)


async def test_cancelled_calls_do_not_harm_the_others(master: Member, port: Port) -> None:
    master.submitter.stop_applying()
    users = [f"u{i}" for i in range(10)]
    calls = [port.call("Login", user) for user in users]
    await until(lambda: master.submitter.waits == 10)
    for call in calls[::2]:
        call.cancel()
    master.submitter.resume_applying()
    assert [(await call).msg for call in calls[1::2]] == ["Login Successful!"] * 5
    assert (await port.call("List", "u0")).all_users == users, "a cancelled call took effect all the same"
    assert await port.ask("Follow", "u0", "u1") == "Follow Successful"
    await master.post("u1", "later")
    async with port.timeline("u0") as follower:
        assert await follower.read(1) == ["later"]
