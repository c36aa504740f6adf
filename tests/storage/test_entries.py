import re
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.storage.logs import entry
from tests.test_codec import COMMANDS
from tinysns.codec import command_to_wire
from tinysns.domain.levels import NEWEST
from tinysns.domain.writes import Command, Login
from tinysns.storage.entries import decode_entry, encode_command
from tinysns.storage.schema import SCHEMA_VERSION
from tinysns.wire.v1 import log_pb2, sns_pb2


@given(st.lists(COMMANDS, max_size=5), st.integers(0, (1 << 64) - 1))
def test_an_entry_has_all_commands_in_order(commands: list[Command], time: int) -> None:
    assert decode_entry(entry(1, *commands, time_unix_ns=time)[1]) == (time, commands, 0, ())


@given(st.lists(COMMANDS, max_size=5), st.integers(0, (1 << 64) - 1))
def test_an_entry_of_the_first_release_is_read_as_it_was_written(commands: list[Command], time: int) -> None:
    pieces = [log_pb2.Entry(commands=[command_to_wire(command)]).SerializeToString() for command in commands]
    stamp = log_pb2.Entry(time_unix_ns=time).SerializeToString()
    assert decode_entry(b"".join((*pieces, stamp))) == (time, commands, 0, ())


def test_an_empty_entry_holds_nothing() -> None:
    assert decode_entry(b"") == (0, [], 0, ())


@pytest.mark.parametrize(
    "unreadable", [b"\xff", b"", b"\x0a\x02\xff\xff", sns_pb2.Command(session=1).SerializeToString()]
)
def test_an_unreadable_command_does_not_affect_the_others(unreadable: bytes) -> None:
    ann, bob = Command(5, 1, Login("ann")), Command(6, 1, Login("bob"))
    items = [log_pb2.Item(command=data) for data in (encode_command(ann), unreadable, encode_command(bob))]
    data = log_pb2.Entry(items=items, time_unix_ns=7).SerializeToString()
    assert decode_entry(data) == (7, [ann, bob], 1, ())


@given(st.binary(max_size=200))
def test_any_bytes_decode_as_an_entry(data: bytes) -> None:
    decode_entry(data)


def test_command_fields_change_only_with_the_level_or_the_format() -> None:
    greeting = (Path(__file__).parents[2] / "native/node/src/link/greeting.rs").read_text()
    link_format = re.search(r"const FORMAT: u32 = (\d+);", greeting)
    assert link_format
    command = sns_pb2.Command.DESCRIPTOR
    kinds = [kind.name for kind in command.oneofs_by_name["write"].fields]
    beside = {field.name for field in command.fields} - set(kinds)
    # if this differs because a command has something new, add a level: see storage/entries.py
    assert (int(link_format[1]), SCHEMA_VERSION, NEWEST) == (3, 3, 6)
    assert kinds == ["login", "follow", "unfollow", "post", "register", "deletion", "sign_up", "keyed"]
    assert beside == {"session", "number", "since", "proof", "keep_posts", "by_operator"}
