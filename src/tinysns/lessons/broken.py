"""Masters that are broken on purpose, for the lessons.

    python -m tinysns.lessons.broken VARIANT SETTINGS

Each variant replaces a method of the real code in this process, and then runs it. The real code has no switch for that.
"""

import asyncio
import inspect
import random
import sys
from collections.abc import Callable
from typing import Any

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC

# isort: split
from tinysns.domain.positions import position_at
from tinysns.domain.writes import Answer, Command, Outcome, Post
from tinysns.master.__main__ import main as run_master
from tinysns.replication.replica import Replica
from tinysns.service.timelines.timeline import Sources, Timeline
from tinysns.wire.v1.sns_pb2 import TimelineRequest

_submit, _start_timeline = Replica.submit, Timeline.__init__


def _answer_before_quorum(self: Replica, command: Command) -> "asyncio.Future[Answer]":
    """Acknowledge a post as soon as it is on its way to the log."""
    stored = _submit(self, command)  # done only when a quorum has it
    return _acknowledged(self) if isinstance(command.write, Post) else stored


def _ignore_number(self: Replica, command: Command) -> "asyncio.Future[Answer]":
    """Take each post that arrives for a new one."""
    if isinstance(command.write, Post):
        command = command._replace(session=random.getrandbits(63) | 1, number=1)
    return _submit(self, command)


def _ignore_cursor(self: Timeline, sources: Sources, request: TimelineRequest, *rest: Any) -> None:
    """Start a timeline with the newest post, wherever its client has stopped."""
    if request.after_position:
        request.after_position, request.newest = 0, 1
    _start_timeline(self, sources, request, *rest)


async def _read_unconfirmed(self: Replica) -> None:
    """Let a read use this master's database without asking a quorum."""
    return  # the real method waits here until a quorum has confirmed the leader


def _acknowledged(replica: Replica) -> "asyncio.Future[Answer]":
    answer: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
    answer.set_result(Answer(Outcome.DONE, position_at(replica.applied_index + 1, 0)))
    return answer


_VARIANTS: dict[str, tuple[type, str, Callable[..., object]]] = {
    "quorum": (Replica, "submit", _answer_before_quorum),
    "numbers": (Replica, "submit", _ignore_number),
    "cursor": (Timeline, "__init__", _ignore_cursor),
    "reads": (Replica, "read_barrier", _read_unconfirmed),
}


def source_of(lesson: str) -> str:
    """Return the code that switches the rule of this lesson off."""
    owner, method, replacement = _VARIANTS[lesson]
    heading = f"# Without the rule, this replaces {owner.__name__}.{method} (lessons/broken.py):"
    return f"{heading}\n{inspect.getsource(replacement).rstrip()}"


if __name__ == "__main__":
    setattr(*_VARIANTS[sys.argv[1]])
    sys.exit(run_master(sys.argv[2:]))
