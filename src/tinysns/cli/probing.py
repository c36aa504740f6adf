"""`sns probe`: the longest pause that a client sees while something is done to the service.

It asks again and again for a write that cannot have an effect, that of a user who does not exist, but that must go the
whole way of one: through the log and a quorum's disks.
"""

import asyncio
import json
import time
from dataclasses import asdict, dataclass
from pathlib import Path

from tinysns.client import Client, SnsError
from tinysns.domain.writes import Unfollow

_EVERY_SECONDS = 0.01
_NOBODY = Unfollow("tinysns-probe-of-nobody", "nobody")


@dataclass(slots=True)
class Pauses:
    """So far. `longest_pause_ms`: between two answers; `paused_at`: when that began, by the wall clock."""

    answers: int = 0
    longest_pause_ms: float = 0.0
    paused_at: float = 0.0
    failure: str = ""  # the last one, of a client that waits for `Limits.deadline_seconds`


async def probe(client: Client, file: Path) -> None:
    """For ever; `file` is written anew twice a second, and always holds a whole answer."""
    session, seen, told_at = client.session(), Pauses(), 0.0
    last = time.monotonic()
    while True:
        try:
            await session.room()  # those that nobody answered may fill the window
            await session.submit(_NOBODY)
            seen.answers += 1
        except SnsError as e:
            seen.failure = str(e)
        now = time.monotonic()
        if (pause_ms := (now - last) * 1000) > seen.longest_pause_ms and seen.answers > 1:
            seen.longest_pause_ms, seen.paused_at = round(pause_ms, 1), time.time() - pause_ms / 1000
        last = now
        if now - told_at > 0.5:
            draft = file.with_name(file.name + ".new")
            draft.write_text(json.dumps(asdict(seen)) + "\n")
            draft.rename(file)
            told_at = now
        await asyncio.sleep(_EVERY_SECONDS)
