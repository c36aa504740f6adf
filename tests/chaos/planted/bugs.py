"""The bugs that tests plant in real servers. table.py says which claim of the report each one breaks.

A bug chooses its client by the ending of the name: -w1 is the first writer, -m1 a mixer, -c1 a course client, and -s1
the stopped one. It chooses its moment by the number of a post or by the runner's record, never by a clock.
"""

from __future__ import annotations

import asyncio
import contextlib
import copy
import json
import os
import random
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypeAlias

import grpc

from tests.chaos.planted.planting import bug, host_folder, is_successor
from tinysns.domain.positions import entry_of
from tinysns.domain.writes import Answer, Command, Login, Outcome, Post, Write
from tinysns.rpc.failures import CallFailed
from tinysns.runtime.process import Process
from tinysns.service.timelines.batches import Batch, Item
from tinysns.wire.csce438.sns_pb2 import Message
from tinysns.wire.v1.master_pb2 import MasterStatus
from tinysns.wire.v1.sns_pb2 import ListRequest, TimelineRequest

if TYPE_CHECKING:
    from tinysns.course.held_posts import HeldPosts
    from tinysns.replication.problems import Problems
    from tinysns.replication.replica import Replica
    from tinysns.rpc.raw import Context
    from tinysns.service.v1 import SnsService
    from tinysns.storage.ledger import Changes, Ledger

Right: TypeAlias = Callable[..., Any]

LOST_POST, REPEATED_POST = 5, 10  # of -w1
SKIPPED_POST = 300  # of -w1; before it, all timelines are long open
DROPPED_POST = 2  # of -c5, which no course client follows
FAILOVER_DELAY_SECONDS = 6
RUNS = "runs"  # the runner's --output, in the cluster's folder
CRASHED = "crashed.json"  # in the cluster's folder: the kind, host and pid of the process that a bug has ended
LAST_WORDS = "a planted bug"  # in the last log line of that process

_REPLICA = "tinysns.replication.replica:Replica"
_LEDGER = "tinysns.storage.ledger:Ledger"
_HOLD_POST = "tinysns.course.held_posts:HeldPosts.add"
_SEND_TIMELINE = "tinysns.course.streams:Streams._send"
_APPLY = "tinysns.storage.state:StateMachine.apply"
_START = "tinysns.runtime.process:Process.listen_for_signals"  # the first call on the event loop
_POLL_SECONDS = 0.02
_SLOW_SECONDS = 0.6

# -- acknowledged posts ------------------------------------------------------------------------------------------------


@bug("master", f"{_REPLICA}.submit")
def lose_post(right: Right, self: Replica, command: Command) -> asyncio.Future[Answer]:
    """Acknowledge one post, and never store it."""
    write = command.write
    if not (isinstance(write, Post) and write.texts[0].endswith(f"-w1/{LOST_POST}")):
        return right(self, command)
    login = right(self, command._replace(write=Login(write.author)))  # else later writes would wait for its number

    async def acknowledge() -> Answer:
        return Answer(Outcome.DONE, (await login).position)

    return asyncio.ensure_future(acknowledge())


@bug("master", f"{_REPLICA}.submit")
def repeat_post(right: Right, self: Replica, command: Command) -> asyncio.Future[Answer]:
    """Store one post again, as a retry without a number."""
    if isinstance(command.write, Post) and command.write.texts[0].endswith(f"-w1/{REPEATED_POST}"):
        right(self, command._replace(session=random.getrandbits(63) | 1, number=1))
    return right(self, command)


@bug("master", "tinysns.service.timelines.fan_out:FanOut.add")
def skip_post(right: Right, self: object, item: Item, audience: object) -> None:
    """Leave one stored post out of the open timelines."""
    if not (isinstance(item, Batch) and any(post.text.endswith(f"-w1/{SKIPPED_POST}") for post in item.posts)):
        right(self, item, audience)


@dataclass
class _CourseStream:
    """Replaces the context of a course client's timeline. `on_post` sends each live post, and gets their count."""

    context: Context
    on_post: Callable[[int, bytes], Awaitable[None]]
    _newest: int = 0
    _count: int = 0

    async def send_initial_metadata(self, metadata: tuple[()]) -> None:
        await self.context.send_initial_metadata(metadata)

    async def write(self, message: bytes) -> None:
        number = int(Message.FromString(message).msg.rpartition("/")[2])
        is_live = 0 < self._newest < number  # the backlog has the newest post first
        self._newest = max(self._newest, number)
        self._count += is_live
        await (self.on_post(self._count, message) if is_live else self.context.write(message))


@bug("router", _SEND_TIMELINE)
async def swap_posts(right: Right, self: object, interface: object, user: str, context: Context) -> None:
    """Send -c1 one post of the probe after the next one."""
    held: list[bytes] = []

    async def on_post(count: int, message: bytes) -> None:
        held.append(message)
        while held and count != 1:
            await context.write(held.pop())

    await right(self, interface, user, _CourseStream(context, on_post) if user.endswith("-c1") else context)


# -- course clients ----------------------------------------------------------------------------------------------------


@bug("router", _HOLD_POST)
async def drop_typed_post(right: Right, self: HeldPosts, text: str) -> None:
    """Drop one post of a course client, and store the later ones."""
    if not text.rstrip().endswith(f"-c5/{DROPPED_POST}"):
        await right(self, text)


_dead_streams: set[HeldPosts] = set()


@bug("router", _HOLD_POST)
async def stop_storing(right: Right, self: HeldPosts, text: str) -> None:
    """Drop one post of a course client, and all later ones of that timeline, which stays open."""
    if text.rstrip().endswith(f"-c5/{DROPPED_POST}"):
        _dead_streams.add(self)
    if self not in _dead_streams:
        await right(self, text)


_master_pids: dict[HeldPosts, int] = {}  # at the first post of each timeline


@bug("slave", _HOLD_POST)
async def drop_post_with_master(right: Right, self: HeldPosts, text: str) -> None:
    """Once the master of this host has been replaced, drop the next post of a course client, and end its timeline."""
    with contextlib.suppress(ValueError):  # the host has no master at the moment
        pid = int((host_folder() / "run/master.lock").read_text())
        if _master_pids.setdefault(self, pid) != pid:
            raise CallFailed(grpc.StatusCode.UNAVAILABLE, "NO_MASTER", "the master has ended")
    await right(self, text)


@bug("slave", _SEND_TIMELINE)
async def skip_post_of_stopped(right: Right, self: object, interface: object, user: str, context: Context) -> None:
    """Leave one post out of the stopped client's timeline, which is at a backup router."""

    async def on_post(count: int, message: bytes) -> None:
        if count != 20:
            await context.write(message)

    await right(self, interface, user, _CourseStream(context, on_post) if user.endswith("-s1") else context)


@bug("slave", _SEND_TIMELINE)
async def disconnect_stopped(right: Right, self: object, interface: object, user: str, context: Context) -> None:
    """End the stopped client's timeline, as a timeout would."""

    async def on_post(count: int, message: bytes) -> None:
        if count == 20:
            raise CallFailed(grpc.StatusCode.DEADLINE_EXCEEDED, "STOOD_STILL", "the client does not read")
        await context.write(message)

    await right(self, interface, user, _CourseStream(context, on_post) if user.endswith("-s1") else context)


# -- follows -----------------------------------------------------------------------------------------------------------

_last_lists: dict[str, bytes] = {}


@bug("master", "tinysns.service.v1:SnsService.list")
async def list_as_before(right: Right, self: object, raw: bytes, context: Context) -> bytes:
    """Return to -m1 the list of its previous call to this master."""
    user, reply = ListRequest.FromString(raw).user, await right(self, raw, context)
    if not user.endswith("-m1"):
        return reply
    before, _last_lists[user] = _last_lists.get(user, reply), reply
    return before


@bug("master", f"{_LEDGER}._follow")
def drop_follow(right: Right, self: Ledger, user: str, target: str, position: int, changes: Changes) -> Outcome:
    """Acknowledge every second follow of -m2, without an effect."""
    if user.endswith("-m2") and entry_of(position) % 2 == 0 and (user, target) not in self.follows:
        return Outcome.DONE
    return right(self, user, target, position, changes)


@bug("master", f"{_LEDGER}._follow")
def follow_twice(right: Right, self: Ledger, *arguments: object) -> Outcome:
    """Answer "done" to a user who follows already. The stored follows stay right."""
    outcome = right(self, *arguments)
    return Outcome.DONE if outcome is Outcome.ALREADY_FOLLOWING else outcome


@bug("master", f"{_LEDGER}._unfollow")
def unfollow_the_past(right: Right, self: Ledger, user: str, target: str, position: int, changes: Changes) -> Outcome:
    """Store an unfollow as if it had come right after its follow. Lists and open timelines stay right."""
    outcome = right(self, user, target, position, changes)
    if outcome is Outcome.DONE:
        *_, since = changes.ended.pop()
        changes.ended.append((since + 1, user, target, since))
    return outcome


@bug("master", "tinysns.service.timelines.audience:Audience.apply_follow")
def ignore_follows(*_: object) -> None:
    """Keep the authors of an open timeline as they were when it opened. Lists and stored timelines stay right."""


# -- read barriers -----------------------------------------------------------------------------------------------------


def _without_barrier(service: SnsService) -> SnsService:
    """Return a copy for one call, so that all other calls keep their barrier."""
    service = copy.copy(service)
    service._reads = copy.copy(service._reads)
    service._reads.barrier = lambda: asyncio.sleep(0)
    return service


@bug("master", "tinysns.service.v1:SnsService.list")
def list_without_barrier(right: Right, self: SnsService, *arguments: object) -> Awaitable[bytes]:
    return right(_without_barrier(self), *arguments)


@bug("master", "tinysns.service.v1:SnsService.page")
def page_without_barrier(right: Right, self: SnsService, *arguments: object) -> Awaitable[bytes]:
    return right(_without_barrier(self), *arguments)


# -- agreement ---------------------------------------------------------------------------------------------------------


@bug("master", "tinysns.master.master_service:MasterService._status")
def stay_in_first_term(right: Right, self: object) -> MasterStatus:
    """Report term 1 for every leader. The election itself is native, so no bug here can break it."""
    status = right(self)
    status.term = 1
    return status


@bug("master", f"{_LEDGER}._execute")
def store_other_time(right: Right, self: Ledger, write: Write, position: int, at_ns: int, changes: Changes) -> Outcome:
    """Store each post a nanosecond later on h2. No client of a run reads the times."""
    return right(self, write, position, at_ns + (host_folder().name == "h2"), changes)


# -- recovery ----------------------------------------------------------------------------------------------------------


@bug("master", f"{_REPLICA}.__init__")
def refuse_after_restart(right: Right, self: Replica, *arguments: object, **options: Any) -> None:
    """Refuse clients after a restart, until the last window is over. The full read would wait for two minutes."""
    right(self, *arguments, **options)
    if is_successor("master"):
        self._locked(LAST_WORDS)
        _when(lambda: _is_recorded("traffic over"), lambda: self._locked(""))


@bug("master", "tinysns.replication.problems:Problems.contact")
def stay_aside_after_restart(right: Right, self: Problems, leader: int, fetching: bool) -> None:
    """Be aside from the first moment after a restart. A master that is only slow would serve for some seconds."""
    if is_successor("master"):
        self._aside = f"{host_folder().name} is slower than the others"
    right(self, leader, fetching)


@bug("master", f"{_REPLICA}._propose")
def wait_for_all_voters(right: Right, self: Replica) -> None:
    """Propose no write while any other master is down."""
    if len(self.connected) == len(self._settings.members) - 1:
        right(self)
    else:
        self._proposing = None
        self._propose_soon(_POLL_SECONDS)


# -- processes that end by themselves ----------------------------------------------------------------------------------


@bug("master", f"{_REPLICA}._log_soon")
def crash_after_election(right: Right, self: Replica, event: object) -> None:
    """Crash a standby when another master replaces the killed leader."""
    if getattr(event, "lost", "") and not getattr(event, "here", True) and _is_recorded("window"):
        _crash_once("master")
    right(self, event)


@bug("master", f"{_REPLICA}.run")
async def crash_successor(right: Right, self: Replica) -> None:
    """Crash the successor of a killed master while it starts. The next one works."""
    _crash_successor("master")
    await right(self)


@bug("master", _START)
def crash_master_at_start(right: Right, self: Process) -> None:
    """Crash the successor of a killed master before it has raised its incarnation."""
    _crash_successor("master")
    right(self)


@bug("slave", _START)
def crash_slave_at_start(right: Right, self: Process) -> None:
    _crash_successor("slave")
    right(self)


@bug("router", _START)
def crash_router_at_start(right: Right, self: Process) -> None:
    _crash_successor("router")
    right(self)


@bug("router", _START)
def crash_router_between_faults(right: Right, self: Process) -> None:
    right(self)
    _when(lambda: _is_recorded("fault", "recovered_ns"), lambda: _crash_once("router"))


@bug("slave", _START)
def crash_slave_between_faults(right: Right, self: Process) -> None:
    right(self)
    if host_folder().name == "h2":
        _when(lambda: _is_recorded("fault", "recovered_ns"), lambda: _crash_once("slave"))


@bug("master", "tinysns.service.timelines.timeline:Timeline.__init__")
def crash_at_full_read(right: Right, self: object, sources: object, request: TimelineRequest, *rest: object) -> None:
    """Crash the first master from which the runner reads all posts, after the last window."""
    if request.until_now:
        _crash_once("master")
    right(self, sources, request, *rest)


def _crash_successor(kind: str) -> None:
    if is_successor(kind):
        _crash_once(kind)


def _crash_once(kind: str) -> None:
    """End this process as after an internal error, unless a bug has ended one of this cluster before."""
    host = host_folder()
    with contextlib.suppress(FileExistsError):
        with (host.parent / CRASHED).open("x") as file:
            json.dump({"kind": kind, "host": host.name, "pid": os.getpid()}, file)
        Process().crash(RuntimeError(LAST_WORDS))


# -- slow masters, which break no claim --------------------------------------------------------------------------------


@bug("master", f"{_REPLICA}._on_event")
def slow_failover(right: Right, self: Replica, event: object) -> None:
    """Propose no write for a while after a failover. The restarted master waits too, or clients would move to it."""
    if type(event).__name__ == "Elected" and (event.lost or is_successor("master")):
        if self._proposing:
            self._proposing.cancel()
        self._proposing = self._loop.call_later(FAILOVER_DELAY_SECONDS, self._propose)
    right(self, event)


@bug("master", _APPLY)
def slow_database(right: Right, *arguments: object, **named: object) -> object:
    """Update the database of h1 late."""
    if host_folder().name == "h1":
        time.sleep(_SLOW_SECONDS)
    return right(*arguments, **named)


@bug("master", _APPLY)
def slow_database_after_fault(right: Right, *arguments: object, **named: object) -> object:
    """Update the database of h1 late, from the first fault on. As the router's host, h1 is the last one to lead."""
    if host_folder().name == "h1" and _is_recorded("fault"):
        time.sleep(_SLOW_SECONDS)
    return right(*arguments, **named)


# -- the moments of a run ----------------------------------------------------------------------------------------------


def _is_recorded(event: str, field: str = "t") -> bool:
    """Return whether the runner has recorded this event, with a value other than 0 in this field."""
    files = (host_folder().parent / RUNS).glob("*/run.jsonl")
    lines = (json.loads(line) for file in files for line in file.read_text().split("\n")[:-1])
    return any(line["e"] == event and line.get(field) for line in lines)


def _when(condition: Callable[[], bool], action: Callable[[], None]) -> None:
    if condition():
        action()
    else:
        asyncio.get_running_loop().call_later(_POLL_SECONDS, _when, condition, action)
