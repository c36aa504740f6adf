"""A client without asyncio, for scripts. Its event loop runs in a separate thread.

with BlockingClient("localhost:3010") as client:
    ada = client.user("ada")
    ada.login()
    ada.post_all(open("lines.txt"))
    for post in client.user("bob").history():
        print(post.author, post.text)
"""

import asyncio
import functools
import logging
import os
import sys
import threading
import time
from collections.abc import Callable, Coroutine, Iterable, Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, Generic, Self, TypeVar

from tinysns.client._deriving import blocking
from tinysns.client._flag import Flag
from tinysns.client._process import check_process, enter_process, is_forked
from tinysns.client.client import Client
from tinysns.client.limits import Limits
from tinysns.client.pipeline import post_from_thread
from tinysns.client.session import Session
from tinysns.client.timeline import BlockingTimeline, Timeline
from tinysns.client.user import BlockingUser, User
from tinysns.client.waits import Wait
from tinysns.runtime.tasks import start_task

T = TypeVar("T")
log = logging.getLogger("tinysns.client")

_CLIENT_THREAD, _NOTICE_THREAD = "tinysns clients", "tinysns notices"
_loops: dict[tuple[int, str], asyncio.AbstractEventLoop] = {}
_creating = threading.Lock()
_running = set[asyncio.Task[Any]]()  # `close` may not wait for its task, and a loop keeps only weak references
# After this time, `close` returns and its work goes on. The garbage collector can call it while its thread holds a lock
# that the clients' thread needs, such as that of a log.
_MAX_CLOSE_SECONDS = 5.0


def _loop_of(pid: int, thread_name: str = _CLIENT_THREAD) -> asyncio.AbstractEventLoop:
    """Return the event loop of the thread with this name, which all clients of this process share.

    It is never stopped, because gRPC still uses it after all channels are closed, and otherwise logs errors.
    """
    if loop := _loops.get((pid, thread_name)):
        return loop
    with _creating:  # the first requests of a web server come at once
        if (pid, thread_name) not in _loops:
            loop = asyncio.new_event_loop()
            threading.Thread(target=loop.run_forever, name=thread_name, daemon=True).start()
            _loops[pid, thread_name] = loop
        return _loops[pid, thread_name]


def _why_no_wait() -> str:
    """Return why the clients' thread could never answer this one; empty if it can."""
    if sys.is_finalizing():
        return "Python is shutting down, and has stopped the thread of BlockingClient; make this call before the end"
    if threading.current_thread().name == _CLIENT_THREAD:
        return "a BlockingClient cannot wait on its own thread; make no call from __del__ or from a handler of its logs"
    return ""


class _Work(Generic[T]):
    """Runs a coroutine on the clients' event loop. `ended` is set at its end."""

    def __init__(self, coroutine: Coroutine[Any, Any, T]) -> None:
        self.ended = Flag()
        self._loop = _loop_of(os.getpid())
        self._loop.call_soon_threadsafe(self._start, coroutine)

    def cancel(self) -> None:
        self._loop.call_soon_threadsafe(lambda: self._task.cancel())

    def result(self) -> T:
        return self._task.result()

    def _start(self, coroutine: Coroutine[Any, Any, T]) -> None:
        self._task = start_task("a blocking call", coroutine)
        _running.add(self._task)
        self._task.add_done_callback(_running.discard)
        self._task.add_done_callback(lambda _: self.ended.set())


def _deliver(on_wait: Callable[[Wait], None], wait: Wait) -> None:
    try:
        on_wait(wait)
    except BaseException:  # also that of sys.exit, which would end the thread of all notices
        log.exception("on_wait has failed")


def _session(client: "BlockingClient") -> Session:
    return client._session


def _reads(client: "BlockingClient") -> Client:
    return client._client


class BlockingClient:
    """A client with one session. Its methods do the same as those of Client and Session, and raise the same errors.

    You can call them from any thread. That includes `on_wait`, which runs on a thread that all clients share for their
    notices. A call returns only after its notices were delivered, so keep `on_wait` short. Its errors are only logged,
    and `sys.exit` in it does not end the program.
    """

    def __init__(
        self,
        routers: str | Sequence[str] | None = None,
        *,
        ca: str | Path | None = None,
        token: str = "",
        limits: Limits | None = None,
        on_wait: Callable[[Wait], None] | None = None,
    ) -> None:
        notify = functools.partial(self._notify, on_wait) if on_wait else None
        self._client = Client(routers, ca=ca, token=token, limits=limits, on_wait=notify)
        self._notice_delivered: Flag | None = None  # of the newest notice
        self._entered: Session | None = None
        self._close_called = False

    def connect(self) -> Self:
        """Connect, unless the client is connected. Return the client. `with` calls this, and `close` at its end.

        Raise Unreachable if no router answers, or if none knows a master.
        """
        enter_process()
        self._run(self._connect())
        return self

    def close(self) -> None:
        """End all timelines and connections, for good. You can repeat the call, and make it in `__del__`.

        It waits for at most 5 s, and not at all on the clients' own thread. The connections then end in the background.
        """
        if is_forked() or sys.is_finalizing():
            return  # the parent process closes the connections, or the end of this one
        self._close_called = True
        if (os.getpid(), _CLIENT_THREAD) not in _loops:
            return  # no client has connected; the garbage collector may have interrupted the creation of the loop
        end = time.monotonic() + _MAX_CLOSE_SECONDS
        closing = _Work(self._client.close())
        if not _why_no_wait() and closing.ended.wait(_MAX_CLOSE_SECONDS):
            self._wait_for_notices(max(0.0, end - time.monotonic()))
            closing.result()

    def __enter__(self) -> Self:
        return self.connect()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self.close()

    def user(self, name: str, *, token: str | None = None) -> BlockingUser:
        """Return an object for the calls of one user, as `Client.user` does."""

        async def create() -> User:
            self._raise_if_closed()
            return self._client.user(name, token=token)

        check_process()
        return BlockingUser(self._run(create()), self._wait, self._each_post)

    login = blocking(_session, Session.login)
    register = blocking(_session, Session.register)
    follow = blocking(_session, Session.follow)
    unfollow = blocking(_session, Session.unfollow)
    post = blocking(_session, Session.post)
    history = blocking(_reads, Client.history)
    timeline_page = blocking(_reads, Client.timeline_page)
    author_page = blocking(_reads, Client.author_page)
    users_page = blocking(_reads, Client.users_page)
    followers_page = blocking(_reads, Client.followers_page)
    following_page = blocking(_reads, Client.following_page)
    get_post = blocking(_reads, Client.get_post)
    wait_until_ready = blocking(_reads, Client.wait_until_ready)
    delete_post = blocking(_session, Session.delete_post)
    list = blocking(_reads, Client.list)

    def post_all(self, author: str, texts: str | Iterable[str]) -> int:
        return post_from_thread(self._wait, self._session._writes, author, texts)

    def timeline(
        self,
        user: str,
        after_position: int | None = 0,
        *,
        newest: int = 0,
        only: Sequence[str] = (),
        from_now: bool = False,
        deletions: bool = False,
    ) -> BlockingTimeline:
        """Return posts as `Client.timeline` does.

        With `from_now`, this call opens the timeline.
        """
        timeline = self._client.timeline(
            user, after_position, newest=newest, only=only, from_now=from_now, deletions=deletions
        )
        return self._each_post(timeline).open() if from_now else self._each_post(timeline)

    def _notify(self, on_wait: Callable[[Wait], None], wait: Wait) -> None:
        """Call `on_wait` on another thread. On the clients' event loop, a blocking call would wait for itself."""
        loop, delivered = _loop_of(os.getpid(), _NOTICE_THREAD), Flag()
        loop.call_soon_threadsafe(_deliver, on_wait, wait)
        loop.call_soon_threadsafe(delivered.set)
        self._notice_delivered = delivered

    def _each_post(self, timeline: Timeline) -> BlockingTimeline:
        return BlockingTimeline(timeline, self._wait)

    async def _connect(self) -> None:
        self._raise_if_closed()
        await self._client.connect()
        self._entered = self._entered or self._client.session()

    @property
    def _session(self) -> Session:
        self._check()
        assert self._entered is not None
        return self._entered

    def _raise_if_closed(self) -> None:
        if self._close_called:
            raise RuntimeError(
                "a closed BlockingClient is not connected; use: with BlockingClient(...), which creates a new one"
            )

    def _check(self) -> None:
        """Raise RuntimeError unless the client is connected, and belongs to this process."""
        check_process()
        self._raise_if_closed()
        if self._entered is None:
            raise RuntimeError(
                "a BlockingClient is not connected; use: with BlockingClient(...) as client, or call connect()"
            )

    def _wait(self, work: Coroutine[Any, Any, T]) -> T:
        """Run `work` and return its result. Raise RuntimeError as `_check` does."""
        try:
            self._check()
        except RuntimeError:
            work.close()
            raise
        return self._run(work)

    def _run(self, work: Coroutine[Any, Any, T]) -> T:
        """Run `work` on the shared event loop and return its result. Ctrl-C cancels `work`, and waits for its end.

        Raise RuntimeError if that loop cannot run while this thread waits.
        """
        if why := _why_no_wait():
            work.close()
            raise RuntimeError(why)
        running = _Work(work)
        try:
            running.ended.wait()
        except BaseException:  # such as KeyboardInterrupt: do not leave `work` running
            running.cancel()
            running.ended.wait()
            raise
        self._wait_for_notices()
        return running.result()

    def _wait_for_notices(self, seconds: float | None = None) -> None:
        if self._notice_delivered and threading.current_thread().name != _NOTICE_THREAD:
            self._notice_delivered.wait(seconds)
