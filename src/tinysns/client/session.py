"""A sequence of writes that take effect exactly once and in order. _writes/sender.py brings them to the masters."""

import asyncio
import json
import math
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from hashlib import sha256

from tinysns.client._links.masters import Masters
from tinysns.client._writes.outbox import Item, Outbox
from tinysns.client._writes.pipeline import PostPipeline, each_text
from tinysns.client._writes.sender import Sender
from tinysns.client.errors import Definite, Indefinite, Reason, Refusal, Unreachable, definite, refusal, require
from tinysns.client.limits import Limits
from tinysns.client.waits import Waits
from tinysns.domain.writes import (
    SESSION_WINDOW,
    Answer,
    Follow,
    Login,
    Outcome,
    Post,
    Register,
    Unfollow,
    Write,
    check_write,
    user_of,
)
from tinysns.rpc.bearer import check_token
from tinysns.runtime.tasks import Tasks
from tinysns.runtime.time_limit import TimeLimit


class Session:
    """Writes that take effect in the order of the calls. `Client.session` creates it, for one event loop.

    The methods that write raise SnsError.

    `rests`: give a master more time while it has the writes of many sessions. For processes with thousands of them.
    `on_submit`: called before each write. It can reject the write by raising an error.
    `token`: that of a registered name. All writes of a session have the same one.
    """

    def __init__(
        self,
        masters: Masters,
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
        self._masters, self._limits, self._outbox, self._window = masters, limits, outbox, window
        self._on_submit = on_submit
        self._waiting = waits.waiting("a write")
        self._sender = Sender(masters, tasks, outbox, self._waiting, token, is_one_of_many=rests)
        self._closed = False
        self._sibling = partial(Session, masters, tasks, limits, waits, rests=rests, on_submit=on_submit)
        self._siblings = set[Session]()  # see `_call_once`
        self._window_changed = self._sender.progress
        self._queue = asyncio.Lock()  # serves the callers of `room` in order

    @property
    def master(self) -> str:
        """The address of the master that receives the writes; empty if there is none."""
        return self._sender.link.address if self._sender.link else ""

    async def login(self, user: str) -> Answer:
        """Log in. The first login creates the user, with the outcome DONE. Later ones have WELCOME_BACK."""
        return await self._call(Login(user))

    async def register(self, user: str, token: str, *, new: bool = False) -> Answer:
        """Register a name. From then on, only calls with this token (`Client.user`) can use it.

        Only the token's hash is sent, so this works without TLS. But a client needs TLS to use the name afterwards.

        Use a random token: secrets.token_urlsafe(32). An empty token makes the name free for everyone. Raise Refusal
        with DENIED if the name has another token, and ValueError for a token that no call could send.

        `new`: raise Refusal with the reason NAME_TAKEN if the user exists. After Indefinite, repeat the call with the
        same token.
        """
        check_token(token)
        register = Register(user, sha256(token.encode()).digest() if token else b"")
        if not new:
            return await self._call(register)
        if not token:
            raise definite(Reason.INVALID, "a new name needs a token, such as secrets.token_urlsafe(32)")
        is_created = False
        try:
            if is_created := (await self._call_once(Login(user), token)).outcome is Outcome.DONE:
                return await self._call(register)
        except Definite as e:
            if e.reason is not Reason.DENIED:
                if is_created:
                    raise Indefinite(f"{e}; {user!r} was created, so register it again with the same token") from None
                raise
        raise Refusal(Outcome.WELCOME_BACK, f"the name {user!r} is taken; choose another one")

    async def follow(self, user: str, target: str) -> Answer:
        """Raise Refusal with UNKNOWN_USER or ALREADY_FOLLOWING."""
        return await self._call(Follow(user, target))

    async def unfollow(self, user: str, target: str) -> Answer:
        """Raise Refusal with UNKNOWN_USER, NOT_FOLLOWING or INVALID_TARGET."""
        return await self._call(Unfollow(user, target))

    async def post(self, author: str, texts: str | Sequence[str], *, key: str = "") -> int:
        """Post one text, or all of `texts` or none. Return the first position. Raise Refusal with UNKNOWN_USER.

        `key`: a random text that names this post. After Indefinite, repeat the call with the same arguments, in any
        client. It takes effect once, and returns the same position. It can overtake unanswered writes of this session.
        """
        post = Post(author, tuple(each_text(texts)))
        return (await (self._call(post) if key in ("", None) else self._call_once(post, key))).position

    async def post_all(self, author: str, texts: str | Iterable[str]) -> int:
        """Post any number of texts in order, with several batches in flight. Return how many.

        This reads from `texts` only while the window has room. For posts that arrive over time, use `room` and
        `submit`.

        Raise SnsError. Its `posted` is the number of posts that certainly took effect: the first ones. The error is
        Definite only if all others certainly had no effect.
        """
        flow = PostPipeline(self, author)
        for batch in flow.packed(texts):
            await flow.add(batch)
        return await flow.finish()

    async def _call_once(self, write: Write, key: str) -> Answer:
        """Make this the first write of a session whose id follows from the key. A repetition gets the stored answer.

        So the rule of sessions also covers retries from other processes, and servers need no second rule.
        """
        if self._closed:
            raise Definite("this session is closed")
        if not isinstance(key, str):
            raise definite(Reason.INVALID, f"a key is a str, not {type(key).__name__}")
        require(check_write, write)
        fields = [user_of(write), key, *(write.texts if isinstance(write, Post) else ())]
        session_id = int.from_bytes(sha256(json.dumps(fields).encode()).digest()[:8]) or 1
        # A session belongs to its first token. A sign-up has none, also if it is repeated with the new one.
        token = self._sender.token if isinstance(write, Post) else ""
        sibling = self._sibling(Outbox(lambda: session_id), 1, token=token)
        self._siblings.add(sibling)
        try:
            return await sibling._call(write)
        finally:
            self._siblings.remove(sibling)
            sibling.fail("its call has ended")

    async def _call(self, write: Write) -> Answer:
        seconds = self._limits.deadline_seconds
        if self._sender.queued or len(self._outbox) >= self._window:
            require(check_write, write)
            loop = asyncio.get_running_loop()
            end = loop.time() + seconds
            await self.room()
            seconds = end - loop.time()
        answer = await self.submit(write, seconds)
        if answer.outcome is not Outcome.DONE and (error := refusal(write, answer.outcome)):
            raise error
        return answer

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
            raise Unreachable(f"the service has not answered earlier writes in time{self._because()}") from None
        finally:
            self._sender.queued -= 1
            self._sender.note_caller_gone()

    def submit(self, write: Write, deadline_seconds: float | None = None) -> "asyncio.Future[Answer]":
        """Send a write without waiting for earlier answers. Call this directly after `await room()`:

            await session.room()  # limits the writes in flight, so a slow service slows down the source
            answers.append(session.submit(Post("ada", texts)))

        The future returns an Answer, whose outcome may be an error such as UNKNOWN_USER, or raises SnsError. At the
        deadline (default: `Limits.deadline_seconds`), it raises Indefinite if the write was sent. The session sends
        such a write again only before its next one.

        Raise Definite for invalid input or a closed session, and RuntimeError if the window has no room.
        """
        if self._closed:
            raise Definite("this session is closed")
        self._on_submit()
        if len(self._outbox) >= self._window:
            raise RuntimeError("no room in the window: await session.room() before each submit")
        require(check_write, write)
        loop = asyncio.get_running_loop()
        item = Item(write, loop.create_future(), self._masters.log_index)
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
        """Wait until all submitted writes are answered or have failed, at the latest at their deadlines."""
        while self._outbox.awaited:
            self._window_changed.clear()
            await self._window_changed.wait()

    async def close(self) -> None:
        """Close the session. Unanswered writes fail; await `drain` first to prevent that."""
        self.fail("the session was closed before the answer")
        if self._sender.task is not None:
            await asyncio.gather(self._sender.task, return_exceptions=True)

    def fail(self, sentence: str) -> None:
        """Close the session without waiting for its task. Unanswered writes fail with this sentence."""
        self._closed = True
        for sibling in self._siblings:
            sibling.fail(sentence)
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

    def _because(self) -> str:
        reason = self._waiting.reason or self._masters.problem
        return f" ({reason})" if reason else ""
