"""`sns probe`: measure the longest pause that a client sees, for example during an upgrade.

The probe repeats a write for an unknown user. It has no effect, but passes through the log and the disks of a quorum.
"""

import asyncio
import json
import time
from dataclasses import asdict, dataclass
from pathlib import Path

from tinysns.client import Client, SnsError
from tinysns.client.low_level import writes_of
from tinysns.domain.writes import PROBE

_EVERY_SECONDS = 0.01


@dataclass(slots=True)
class Pauses:
    """The result. `longest_pause_ms`: the longest time without an answer, after the first. `paused_at`: its start."""

    answers: int = 0
    longest_pause_ms: float = 0.0
    paused_at: float = 0.0  # Unix time
    failure: str = ""  # the last error: a write had no answer within `Limits.deadline_seconds`


async def probe(client: Client, file: Path) -> None:
    """Probe until cancelled. Replace `file` atomically twice a second."""
    session, seen, written_at = client.session(), Pauses(), 0.0
    answered_at: float | None = None
    while True:
        answers = seen.answers
        try:
            await writes_of(session).room()  # unanswered writes may fill the window
            await writes_of(session).submit(PROBE)
            seen.answers += 1
        except SnsError as e:
            seen.failure = str(e)
        now = time.monotonic()
        if answered_at is not None and (pause_ms := (now - answered_at) * 1000) > seen.longest_pause_ms:
            seen.longest_pause_ms, seen.paused_at = round(pause_ms, 1), time.time() - pause_ms / 1000
        if seen.answers > answers:  # a failure does not end the pause
            answered_at = now
        if now - written_at > 0.5:
            draft = file.with_name(file.name + ".new")
            draft.write_text(json.dumps(asdict(seen)) + "\n")
            draft.rename(file)
            written_at = now
        await asyncio.sleep(_EVERY_SECONDS)
