"""Describe an entry of the log in a word. Names, texts, sessions and the hashes of tokens stay in the master."""

from hashlib import sha256

from tinysns.domain.writes import KINDS, PROBE, Post
from tinysns.storage.entries import LevelRise, decode_entry
from tinysns.storage.retention import Expiry
from tinysns.storage.ticks import Tick
from tinysns.wire.v1.master_pb2 import EntrySummary

PROBE_KIND = "probe"
_WORDS = {Expiry: "expiry", LevelRise: "level", Tick: "tick"} | {kind: row.word for kind, row in KINDS.items()}


def short_hash(text: str) -> int:
    return int.from_bytes(sha256(text.encode()).digest()[:4])


def summarize(index: int, term: int, is_committed: bool, data: bytes | None) -> EntrySummary:
    """Describe an entry that `raftnode.Node.read_log` has returned."""
    summary = EntrySummary(index=index, term=term, committed=is_committed)
    if not data:  # a new leader begins its term with an empty entry
        summary.kind = "members" if data is None else "election"
        return summary
    decoded = decode_entry(data)
    commands = [command for command in decoded.commands if command.write != PROBE]
    summary.more_writes = max(0, len(commands) + len(decoded.items) - 1)
    if commands:
        first = commands[0]
        summary.kind = _WORDS[type(first.write)]
        summary.write_hash = short_hash(f"{first.session}/{first.number}")
        if isinstance(first.write, Post) and first.write.texts:
            summary.text_hash = short_hash(first.write.texts[0])
    elif decoded.items:
        summary.kind = _WORDS[type(decoded.items[0])]
    else:
        summary.kind = PROBE_KIND if decoded.commands else "unknown"
    return summary
