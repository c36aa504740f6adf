"""The writes of one session, which take effect exactly once and in order. _writes/sender.py brings them to masters."""

import asyncio
import math
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from hashlib import sha256

from tinysns.client._links.picker import Picker
from tinysns.client._writes.outbox import Item, Outbox
from tinysns.client._writes.sender import Sender
from tinysns.client.errors import Definite, Reason, Refusal, Unreachable, definite, refusal, require
from tinysns.client.limits import Limits
from tinysns.client.pipeline import PostPipeline
from tinysns.client.waits import Waits
from tinysns.domain.writes import (
    SESSION_WINDOW,
    Answer,
    Deletion,
    Login,
    Outcome,
    Post,
    Register,
    Write,
    check_write,
    session_of_key,
)
from tinysns.rpc.bearer import check_token
from tinysns.rpc.failures import name_taken
from tinysns.runtime.tasks import Tasks
from tinysns.runtime.time_limit import TimeLimit


class WriteQueue:
    """Writes that take effect in the order of the calls, on one event loop. Each User and each Session has one.

    The methods that write raise SnsError.

    `rests`: give a master more time while it has the writes of many sessions. For processes with thousands of them.
    `on_submit`: called before each write. It can reject the write by raising an error.
    `token`: that of a registered name. Only `register` changes it.
    """

    def __init__(
        self,
        masters: Picker,
        tasks: Tasks,
        limits: Limits,
        waits: Waits,
        outbox: Outbox,
        window: int,
        *,
        rests: bool = False,
        on_submit: Callable[[], None] = lambda: None,
        token: str = "",
    ) -> None:
        if not 1 <= window <= SESSION_WINDOW:
            raise ValueError(f"window must be 1 to {SESSION_WINDOW} writes, not {window}")
        self._picker, self._limits, self._outbox, self._window = masters, limits, outbox, window
        self._on_submit = on_submit
        self._waiting = waits.waiting("a write")
        outbox.token = token
        self._sender = Sender(masters, tasks, outbox, self._waiting, is_one_of_many=rests)
        self._closed = False
        self._window_changed = self._sender.progress
        self._queue = asyncio.Lock()  # serves the callers of `room` in order
        self._turn = asyncio.Lock()  # see `_in_turn`
        self._turn_callers = 0  # they hold it, or wait for it
        self._turn_advanced_at = -math.inf

    @property
    def master(self) -> str:
        """The address of the master that receives the writes; empty if there is none."""
        return self._sender.link.address if self._sender.link else ""

    @property
    def token(self) -> str:
        return self._outbox.token

    async def call(self, write: Write, key: str = "") -> Answer:
        """Send a write, and return its answer. Raise Refusal if its outcome is an error."""
        return _accepted(write, await self._send(self._item(write, key)))

    async def register(self, user: str, token: str, *, new: bool, new_token: str | None) -> Answer:
        """`new_token`: that of later writes, once the name is registered; None: they keep their token."""
        check_token(token)
        if not token:
            if new or not self.token:
                raise definite(Reason.INVALID, "the token is empty; use one such as secrets.token_urlsafe(32)")
            return await self.revoke(user, new_token=new_token)
        register = Register(user, sha256(token.encode()).digest())
        item = self._item(Login(user), key=token) if new else self._item(register)
        item.new_token = new_token
        if not new:
            return _accepted(register, await self._send(item))
        item.second_write = register
        answer = await self._send(item)
        if answer.outcome is not Outcome.DONE:
            raise Refusal(Outcome.WELCOME_BACK, str(name_taken(user)))
        return answer

    async def revoke(self, user: str, *, new_token: str | None) -> Answer:
        item = self._item(Register(user, b"", revoke=True))
        item.new_token = new_token
        return _accepted(item.write, await self._send(item))

    async def post_all(self, author: str, texts: str | Iterable[str]) -> int:
        """Post the texts in batches. Only `submit` can write between them."""
        flow = PostPipeline(self, author)
        async with self._in_turn():
            for batch in flow.packed(texts):
                await flow.add(batch)
                self._turn_advanced_at = asyncio.get_running_loop().time()
        return await flow.finish()

    @asynccontextmanager
    async def _in_turn(self) -> AsyncIterator[float]:
        """Wait for earlier calls of `post_all`, whose progress restarts the deadline. Yield the seconds left."""
        loop = asyncio.get_running_loop()
        called_at = loop.time()
        self._turn_callers += 1
        try:
            async with self._turn:
                seconds = max(called_at, self._turn_advanced_at) + self._limits.deadline_seconds - loop.time()
                if seconds <= 0:
                    raise self._no_room()
                yield seconds
        finally:
            self._turn_callers -= 1

    def _item(self, write: Write, key: str = "") -> Item:
        require(check_write, write)
        key_session = 0 if key in ("", None) else _session_of_key(write, key)
        return Item(write, asyncio.get_running_loop().create_future(), key_session=key_session)

    async def _send(self, item: Item) -> Answer:
        seconds = self._limits.deadline_seconds
        if self._turn_callers:
            async with self._in_turn() as seconds:
                pass
        return await self._send_within(item, seconds)

    async def _send_within(self, item: Item, seconds: float) -> Answer:
        if self._sender.queued or len(self._outbox) >= self._window:
            loop = asyncio.get_running_loop()
            end = loop.time() + seconds
            await self.room(seconds)
            if (seconds := end - loop.time()) <= 0:  # `_submit` would take 0 for the whole time
                raise self._no_room()
        return await self._submit(item, seconds)

    async def room(self, deadline_seconds: float | None = None) -> None:
        """Wait until `submit` is allowed, in the order of the calls. Raise Unreachable at the deadline."""
        if not self._sender.queued and len(self._outbox) < self._window:
            return
        self._sender.queued += 1
        self._sender.wake()  # writes that have failed for their callers may fill the window
        try:
            # The lock is fair: a new caller waits for its turn, even if there is room at the moment.
            async with TimeLimit(deadline_seconds or self._limits.deadline_seconds), self._queue:
                while len(self._outbox) >= self._window:
                    self._window_changed.clear()
                    await self._window_changed.wait()
        except TimeoutError:
            raise self._no_room() from None
        finally:
            self._sender.queued -= 1
            self._sender.note_caller_gone()

    def submit(self, write: Write, deadline_seconds: float | None = None) -> "asyncio.Future[Answer]":
        """Send a write without waiting for earlier answers. Call this directly after `await room()`:

            await writes.room()  # limits the writes in flight, so a slow service slows down the source
            answers.append(writes.submit(Post("ada", texts)))

        The future returns an Answer, whose outcome may be an error such as UNKNOWN_USER, or raises SnsError. At the
        deadline (default: `Limits.deadline_seconds`), it raises Indefinite if the write was sent. Until the session
        is closed, it sends such a write again as soon as a master serves, and at the latest before its next write.

        This write can overtake calls that wait behind `post_all`. Await those first.

        Raise Definite for invalid input or a closed session, and RuntimeError if the window has no room.
        """
        return self._submit(self._item(write), deadline_seconds)

    def _submit(self, item: Item, deadline_seconds: float | None) -> "asyncio.Future[Answer]":
        if self._closed:
            raise Definite("this session is closed")
        self._on_submit()
        if len(self._outbox) >= self._window:
            raise RuntimeError("no room in the window: await room() before each submit")
        loop = asyncio.get_running_loop()
        # A timeline with from_now that is still opening must not miss this write. Other kinds never appear in it.
        while self._picker.before_next_write and isinstance(item.write, Post | Deletion):
            self._picker.before_next_write.pop()._note_write()
        item.since = self._picker.pool.log_index
        seconds = deadline_seconds or self._limits.deadline_seconds
        timer = None if seconds == math.inf else loop.call_later(seconds, self._expire, item)

        def settled(_: object) -> None:
            if timer is not None:
                timer.cancel()
            self._settled()

        item.future.add_done_callback(settled)
        if not self._outbox.awaited:
            self._waiting.begin()
        self._outbox.add(item)
        self._sender.wake()
        return item.future

    async def drain(self) -> None:
        """Wait until all writes are answered or have failed, at the latest at their deadlines.

        Writes that other tasks add in the meantime extend the wait.
        """
        for lock in (self._turn, self._queue):  # earlier calls may wait there, and submit their writes later
            async with lock:
                pass
        while self._outbox.awaited:
            self._window_changed.clear()
            await self._window_changed.wait()
        await asyncio.sleep(0)  # the callbacks of the last answers run first: callers count answers there

    async def close(self) -> None:
        """Close the session. Writes that callers wait for fail, unless you await `drain` first. None is sent again."""
        self.fail("the session was closed before the answer")
        if self._sender.task is not None:
            await asyncio.gather(self._sender.task, return_exceptions=True)

    def fail(self, sentence: str) -> None:
        """Close the session without waiting for its task. Unanswered writes fail with this sentence."""
        self._closed = True
        self._sender.close()
        self._outbox.close(sentence)
        self._settled()

    def _expire(self, item: Item) -> None:
        self._outbox.expire(item, f"the service did not answer a write before its deadline{self._because()}")

    def _settled(self) -> None:
        """Wake the callers that wait, after a write was answered or has failed."""
        self._window_changed.set()
        if not self._outbox.awaited:
            self._waiting.end()
            self._sender.note_caller_gone()

    def _no_room(self) -> Unreachable:
        return Unreachable(f"the service has not answered earlier writes in time{self._because()}")

    def _because(self) -> str:
        reason = self._waiting.reason or self._picker.pool.problem
        return f" ({reason})" if reason else ""


def _accepted(write: Write, answer: Answer) -> Answer:
    """Return the answer, or raise its Refusal."""
    if answer.outcome is not Outcome.DONE and (error := refusal(write, answer.outcome)):
        raise error
    return answer


def _session_of_key(write: Write, key: str) -> int:
    if not isinstance(key, str):
        raise definite(Reason.INVALID, f"a key is a str, not {type(key).__name__}")
    return session_of_key(write, key)
