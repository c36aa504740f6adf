"""Validate user names and posts. This happens before a write enters the log, and is not repeated later."""

from __future__ import annotations  # scripts/check_backup imports this with Python 3.9

import re

# A write beyond one of these limits is rejected.
MAX_NAME_CHARACTERS = 64
MAX_TEXT_BYTES = 64 * 1024
# A log entry holds several batches, and has numbers for 65,536 posts (positions.py).
MAX_BATCH_POSTS = 4096
# The limit for the text of a batch. With names and lengths, it must fit into a command of the native member, of 1 MiB.
MAX_BATCH_BYTES = 1000 * 1024

_NAME = re.compile(rf"[A-Za-z0-9_.-]{{1,{MAX_NAME_CHARACTERS}}}")


class Refused(ValueError):
    """The input is not valid. str() is the sentence that the user reads."""


def check_name(name: str) -> None:
    """Raise Refused unless `name` is a valid user name."""
    if not isinstance(name, str):
        raise Refused(f"a user name is a str, not {type(name).__name__}")
    if not _NAME.fullmatch(name):
        raise Refused(
            f"a user name has 1 to {MAX_NAME_CHARACTERS} of the characters A-Z a-z 0-9 _ - . and nothing else,"
            f" not {name[:80]!r}"
        )


def check_texts(texts: list[str] | tuple[str, ...]) -> None:
    """Raise Refused unless these texts can be posted together. A post may exceed its limit by a final newline."""
    if not 1 <= len(texts) <= MAX_BATCH_POSTS:
        raise Refused(f"a batch has 1 to {MAX_BATCH_POSTS} posts, not {len(texts)}")
    total = 0
    for text in texts:
        if not isinstance(text, str):
            raise Refused(f"a post is a str, not {type(text).__name__}")
        try:
            size = len(text.encode())
        except UnicodeEncodeError:
            raise Refused("a post must be text that UTF-8 can hold; this one has a lone surrogate") from None
        if not 1 <= size <= MAX_TEXT_BYTES + text.endswith("\n"):
            raise Refused(f"a post has 1 to {MAX_TEXT_BYTES} bytes of UTF-8, not {size - text.endswith(chr(10))}")
        total += size
    if total > MAX_BATCH_BYTES:
        raise Refused(f"a batch has at most {MAX_BATCH_BYTES} bytes of text, not {total}; send smaller batches")
