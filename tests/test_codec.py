"""Commands on the wire: what goes out comes in, and the door refuses what must not enter the log."""

import string
from contextlib import closing, suppress
from dataclasses import asdict
from pathlib import Path
from typing import get_args, get_type_hints

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.storage.logs import digest, entry
from tinysns.client.results import decode_batch
from tinysns.codec import command_from_wire, command_to_wire, serialised_with_posts
from tinysns.domain.names import MAX_BATCH_BYTES, MAX_BATCH_POSTS, MAX_NAME_CHARACTERS, Refused
from tinysns.domain.posts import StoredPost
from tinysns.domain.writes import (
    KINDS,
    Command,
    Deletion,
    Follow,
    Login,
    Post,
    Register,
    SignUp,
    Unfollow,
    Write,
    check_write,
)
from tinysns.rpc.budget import MAX_RECEIVED_BYTES
from tinysns.storage.state import StateMachine
from tinysns.wire.v1 import sns_pb2

NAMES = st.text(f"{string.ascii_letters}{string.digits}_.-", min_size=1, max_size=64)
TEXTS = st.lists(st.text(st.characters(exclude_categories=("Cs",)), min_size=1), min_size=1, max_size=5).map(tuple)
HASH = st.binary(min_size=32, max_size=32)
NUMBERS = st.integers(1, (1 << 64) - 1)
WRITES = st.one_of(
    st.builds(Deletion, NAMES, NUMBERS),
    st.builds(Login, NAMES),
    st.builds(Follow, NAMES, NAMES),
    st.builds(Unfollow, NAMES, NAMES),
    st.builds(Post, NAMES, TEXTS),
    st.builds(Register, NAMES, HASH, st.just(False)),
    st.builds(Register, NAMES, st.just(b""), st.just(True)),
    st.builds(SignUp, NAMES, HASH),
)
# Name every field: for a named tuple, Hypothesis also draws those with a default, from all integers.
COMMANDS = st.builds(
    Command,
    NUMBERS,
    NUMBERS,
    WRITES,
    since=st.just(0) | NUMBERS,
    proof=st.just(b"") | HASH,
    keep_posts=st.just(0),
    key_session=st.just(0) | NUMBERS,
)


@given(COMMANDS)
def test_a_command_comes_back_from_the_wire_as_it_was(command: Command) -> None:
    assert command_from_wire(command_to_wire(command)) == command


def test_each_write_has_a_row_and_messages_with_its_fields() -> None:
    command = sns_pb2.Command.DESCRIPTOR
    assert set(KINDS) == set(get_args(Write))
    assert {row.field for row in KINDS.values()} == {one.name for one in command.oneofs[0].fields} - {"keyed"}
    for kind, row in KINDS.items():
        method = sns_pb2.DESCRIPTOR.services_by_name["Sns"].methods_by_name[row.method]
        for message in (command.fields_by_name[row.field].message_type, method.input_type):
            assert {*message.fields_by_name} - {"key"} == {*kind.__match_args__}, message.name
        assert {*method.output_type.fields_by_name} - {"position"} == {row.done_field} - {""}


def test_each_field_of_a_stored_post_reaches_the_library() -> None:
    post = StoredPost(*(kind(n) for n, kind in enumerate(get_type_hints(StoredPost).values(), 1)))
    message = sns_pb2.Posts.FromString(serialised_with_posts(sns_pb2.Posts(), [post]))
    assert [asdict(one) for one in decode_batch(message, 0)] == [post._asdict()]
    assert {*sns_pb2.TimelinePost.DESCRIPTOR.fields_by_name} == {*post._fields}


@pytest.mark.parametrize("number", [(1 << 63) - 1, 1 << 63, (1 << 64) - 1])
@pytest.mark.parametrize("kind", KINDS)
def test_no_number_in_a_valid_write_stops_the_masters(kind: type[Write], number: int, tmp_path: Path) -> None:
    values = {str: "ann", bytes: bytes(32), bool: False, int: number, tuple[str, ...]: ("text",)}
    write = kind(*(values[hint] for hint in get_type_hints(kind).values()))
    with suppress(Refused), closing(StateMachine.create(tmp_path / "state", "test")) as state:
        check_write(write)
        state.apply([entry(1, Command(1, 1, Login("ann")), Command(1, 2, write))], 1)
        assert digest(state)[0] == 1


def test_servers_accept_the_largest_batch() -> None:
    text = "x" * (MAX_BATCH_BYTES // MAX_BATCH_POSTS)
    largest = Post("a" * MAX_NAME_CHARACTERS, (text,) * MAX_BATCH_POSTS)
    message = command_to_wire(Command((1 << 64) - 1, (1 << 64) - 1, largest, since=1 << 47, proof=bytes(32)))
    assert command_from_wire(message).write == largest
    assert message.ByteSize() <= MAX_RECEIVED_BYTES


def test_a_client_cannot_set_how_many_posts_are_kept() -> None:
    message = command_to_wire(Command(1, 1, Login("ann"), keep_posts=1))
    assert command_from_wire(message) == Command(1, 1, Login("ann"))


@pytest.mark.parametrize(
    ("message", "why"),
    [
        (sns_pb2.Command(number=1, login=sns_pb2.Login(user="a")), "needs a session"),
        (sns_pb2.Command(session=1, login=sns_pb2.Login(user="a")), "needs a number"),
        (sns_pb2.Command(session=1, number=1), "holds no write"),
        (sns_pb2.Command(session=1, number=1, login=sns_pb2.Login(user="a b")), "a user name"),
        (sns_pb2.Command(session=1, number=1, follow=sns_pb2.Follow(user="a")), "a user name"),
        (sns_pb2.Command(session=1, number=1, unfollow=sns_pb2.Unfollow(target="a")), "a user name"),
        (sns_pb2.Command(session=1, number=1, post=sns_pb2.Post(texts=["x"])), "a user name"),
        (sns_pb2.Command(session=1, number=1, post=sns_pb2.Post(author="a")), "1 to 4096 posts"),
        (sns_pb2.Command(session=1, number=1, post=sns_pb2.Post(author="a", texts=[""])), "1 to 65536 bytes"),
        (sns_pb2.Command(session=1, number=1, register=sns_pb2.Register(user="a", token_sha256=b"x")), "32 bytes"),
        (sns_pb2.Command(session=1, number=1, register=sns_pb2.Register(user="a")), "set `revoke`"),
        (
            sns_pb2.Command(session=1, number=1, register={"user": "a", "token_sha256": bytes(32), "revoke": True}),
            "both",
        ),
        (sns_pb2.Command(session=1, number=1, sign_up={"user": "a"}), "32 bytes"),
    ],
)
def test_invalid_commands_are_refused_before_the_log(message: sns_pb2.Command, why: str) -> None:
    with pytest.raises(Refused, match=why):
        command_from_wire(message)
