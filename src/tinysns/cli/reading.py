"""`sns timeline`: read posts, and format each on one line."""

import time
from collections.abc import AsyncGenerator
from contextlib import aclosing
from unicodedata import bidirectional, category

from tinysns.client import Client, TimelinePost
from tinysns.client.low_level import history_batches, timeline_batches

_BIDI_CONTROLS = ("LRE", "RLE", "LRO", "RLO", "PDF", "LRI", "RLI", "FSI", "PDI")


async def posts(
    client: Client, user: str, after_position: int, forever: bool, limit: int | None
) -> AsyncGenerator[list[TimelinePost]]:
    """Yield non-empty batches of posts, at most `limit` posts in all. `forever`: wait for new ones. Raise SnsError."""
    left = limit
    read = timeline_batches if forever else history_batches
    async with aclosing(read(client, user, after_position)) as batches:
        async for batch in batches:
            if shown := batch[:left]:
                yield shown
            if left is not None:
                left -= len(shown)
                if left <= 0:
                    return


def clock(time_unix_ns: int) -> str:
    """The local time of a post, for display."""
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(time_unix_ns / 1e9))


def printable(text: str) -> str:
    """Return the text on one line, with control characters replaced."""
    one_line = text.rstrip("\n").replace("\n", " ").replace("\t", " ")
    if one_line.isprintable():  # the fast path for most posts
        return one_line
    return "".join("\N{REPLACEMENT CHARACTER}" if _is_control(c) else c for c in one_line)


def _is_control(character: str) -> bool:
    """Return whether the character can control the terminal, start a line or change the text direction."""
    return category(character) in ("Cc", "Cs", "Zl", "Zp") or bidirectional(character) in _BIDI_CONTROLS
