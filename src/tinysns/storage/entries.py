"""Encode the commands in the log, and decode its entries.

The native member packs encoded commands into entries, and adds the leader's time to each entry (log.proto). Entries of
release 0.1.0 hold their commands in another field.

Every member skips the same commands and entries that it cannot decode, so bad data cannot stop the cluster. If you
extend what a command can express, raise FORMAT (native/node/src/link/greeting.rs) and SCHEMA_VERSION (schema.py) to the
same number. Members with different values do not connect, and do not open each other's state. A deployment uses the
number to decide whether it can replace masters one by one (scripts/preflight/hosts.py).
"""

from typing import NamedTuple

from google.protobuf.message import DecodeError

from tinysns.codec import command_to_wire, write_from_wire
from tinysns.domain.writes import Command
from tinysns.wire.v1 import log_pb2, sns_pb2


class Decoded(NamedTuple):
    """A decoded log entry."""

    time_unix_ns: int  # the leader's clock
    commands: list[Command]  # not validated
    unreadable: int = 0  # the number of skipped commands; 1 if the whole entry was skipped


def encode_command(command: Command) -> bytes:
    return command_to_wire(command).SerializeToString()


def decode_entry(data: bytes) -> Decoded:
    """Decode a log entry. Skip commands that cannot be decoded, and count them in `unreadable`. Never raise."""
    try:
        entry = log_pb2.Entry.FromString(data)
    except DecodeError:
        return Decoded(0, [], unreadable=1)
    read = [*map(_read, entry.commands), *(_parse(item.command) for item in entry.items)]
    commands = [command for command in read if command is not None]
    return Decoded(entry.time_unix_ns, commands, len(read) - len(commands))


def _parse(data: bytes) -> Command | None:
    try:
        return _read(sns_pb2.Command.FromString(data))
    except DecodeError:
        return None


def _read(message: sns_pb2.Command) -> Command | None:
    write = write_from_wire(message)
    if write is None:
        return None
    return Command(message.session, message.number, write, message.since, message.proof, message.keep_posts)
