"""Masters and slaves that are broken on purpose, for the lessons and for the tests of the chaos runner's checks.

    python -m tinysns.lessons.broken VARIANT SETTINGS

Each variant replaces methods of the real code in this process, and then runs it. The real code has no switch for that.
"""

import asyncio
import contextlib
import inspect
import random
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC

# isort: split
import grpc

from tinysns.course.held_posts import HeldPosts
from tinysns.domain.positions import entry_of, position_at
from tinysns.domain.writes import Answer, Command, Login, Outcome, Post
from tinysns.master.__main__ import main as run_master
from tinysns.replication.replica import Replica
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context
from tinysns.service.batches import Batch, Item
from tinysns.service.fanout import Subscription
from tinysns.service.timeline import Sources, Timeline
from tinysns.service.v1 import SnsService
from tinysns.slave.__main__ import main as run_slave
from tinysns.storage.ledger import Changes, Ledger
from tinysns.wire.v1.sns_pb2 import ListRequest, TimelineRequest

UNLUCKY = 300
"""The number of the post that meets the bug of its author in `planted`. Before it, all timelines are long open."""

_submit, _start_timeline, _offer = Replica.submit, Timeline.__init__, Subscription.offer
_list, _follow, _hold = SnsService.list, Ledger._follow, HeldPosts.add

# -- the rules that lessons switch off ---------------------------------------------------------------------------------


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


# -- planted bugs, which need no fault. Each hits the client of a chaos run whose name has its ending ------------------


def _lose_or_repeat_post(self: Replica, command: Command) -> "asyncio.Future[Answer]":
    """-w2: one post is acknowledged, and never stored. -w3: one post is stored again, as a retry without a number."""
    write = command.write
    if isinstance(write, Post) and _is_unlucky("-w2", write.author, write.texts[0]):
        _submit(self, command._replace(write=Login(write.author)))  # else all later writes would wait for its number
        return _acknowledged(self)
    if isinstance(write, Post) and _is_unlucky("-w3", write.author, write.texts[0]):
        _ignore_number(self, command)
    return _submit(self, command)


def _skip_post(self: Subscription, item: Item) -> None:
    """-w1: one post is left out of the open timelines."""
    if not isinstance(item, Batch) or not any(_is_unlucky("-w1", post.author, post.text) for post in item.posts):
        _offer(self, item)


_last_lists: dict[str, bytes] = {}


async def _list_as_before(self: SnsService, raw: bytes, context: Context) -> bytes:
    """-m1: each master returns the list of the user's previous call."""
    user, reply = ListRequest.FromString(raw).user, await _list(self, raw, context)
    if not user.endswith("-m1"):
        return reply
    before, _last_lists[user] = _last_lists.get(user, reply), reply
    return before


def _drop_follow(self: Ledger, user: str, target: str, position: int, changes: Changes) -> Outcome:
    """-m2: every second follow is acknowledged, and has no effect."""
    if user.endswith("-m2") and entry_of(position) % 2 == 0 and (user, target) not in self.follows:
        return Outcome.DONE
    return _follow(self, user, target, position, changes)


def _is_unlucky(ending: str, author: str, text: str) -> bool:
    return author.endswith(ending) and text.endswith(f"/{UNLUCKY}")


_master_pids: dict[HeldPosts, int] = {}  # at the first post of each timeline


async def _drop_course_post(self: HeldPosts, text: str) -> None:
    """Once the master of this host has been replaced, drop the next post of a course client, and end its timeline."""
    with contextlib.suppress(ValueError):  # the host has no master at the moment
        pid = int(Path(sys.argv[-1]).with_name("run").joinpath("master.lock").read_text())
        if _master_pids.setdefault(self, pid) != pid:
            raise CallFailed(grpc.StatusCode.UNAVAILABLE, "NO_MASTER", "the master has ended")
    await _hold(self, text)


# -- the variants: what each replaces ----------------------------------------------------------------------------------

_VARIANTS: dict[str, Sequence[tuple[type, str, Callable[..., object]]]] = {
    "quorum": [(Replica, "submit", _answer_before_quorum)],
    "numbers": [(Replica, "submit", _ignore_number)],
    "cursor": [(Timeline, "__init__", _ignore_cursor)],
    "reads": [(Replica, "read_barrier", _read_unconfirmed)],
    "planted": [
        (Replica, "submit", _lose_or_repeat_post),
        (Subscription, "offer", _skip_post),
        (SnsService, "list", _list_as_before),
        (Ledger, "_follow", _drop_follow),
    ],
    "slave": [(HeldPosts, "add", _drop_course_post)],
}


def source_of(lesson: str) -> str:
    """Return the code that switches the rule of this lesson off."""
    [(owner, method, replacement)] = _VARIANTS[lesson]
    heading = f"# Without the rule, this replaces {owner.__name__}.{method} (lessons/broken.py):"
    return f"{heading}\n{inspect.getsource(replacement).rstrip()}"


if __name__ == "__main__":
    variant = sys.argv.pop(1)
    for replaced in _VARIANTS[variant]:
        setattr(*replaced)
    sys.exit(run_slave() if variant == "slave" else run_master(sys.argv[1:]))
