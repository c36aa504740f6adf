"""Timeline streams of course clients, which check neither the result of a post nor the end of a stream.

If a stream ends, all later posts of its client are lost. So it stays open until its client hangs up, even if masters
fail. It ends earlier in four cases only:

    at its start         the metadata or the first message names an unknown user, or neither names one
    after a bad post     it is too long, or by another user; earlier posts are stored first
    after a failed post  it was refused, or its outcome is unknown because its session has expired
    with this process    an orderly stop first stores all held posts; a kill loses up to MAX_HELD_POSTS posts

Posts are written through a session (held_posts.py). The timeline is read from a cursor. Neither depends on the other.
"""

import asyncio
from contextlib import aclosing, suppress
from functools import partial
from typing import Any

import grpc

from tinysns.course.backend import Service
from tinysns.course.held_posts import HeldPosts, PostPool
from tinysns.course.interfaces import Interface
from tinysns.domain.names import Refused, check_name, check_texts
from tinysns.rpc import budget
from tinysns.rpc.failures import CallFailed, unknown_user
from tinysns.rpc.raw import Context, receive, receive_first
from tinysns.runtime.tasks import Tasks, result_of
from tinysns.wire.csce438.sns_pb2 import Message

BACKLOG_POSTS = 20
"""sent first, newest first; new posts follow in order"""
_CUT_LINE_BYTES = 255  # course clients send a longer line in pieces of this size


class Streams:
    """The timeline streams of a process."""

    def __init__(self, service: Service, tasks: Tasks) -> None:
        self._service = service
        self._pool = PostPool(service.session, tasks)
        self._open: dict[asyncio.Task[Any], asyncio.Timeout] = {}
        self._closing = False

    async def serve(self, interface: Interface, _: object, context: Context) -> None:
        """Serve one stream until its client hangs up. A client that only ends its side continues to receive posts."""
        posts, task = None, asyncio.current_task()
        assert task is not None
        try:
            user = _user_in_metadata(context) or await _user_in_first_message(interface, context)
            _check_user(user)
            if self._closing:
                raise _stopping()
            posts = HeldPosts(user, self._pool, partial(self._end, task))
            await self._carry(task, interface, user, posts, context)
        except CallFailed as e:
            await e.end(context, definite=posts is None or not posts.begun)

    async def close(self) -> None:
        """End all streams and reject new ones. Return once all received posts are stored."""
        self._closing = True
        for task in self._open:
            self._end(task)
        while unfinished := {*self._open, *self._pool.writers}:
            await asyncio.wait(unfinished)

    def _end(self, task: asyncio.Task[Any]) -> None:
        if (ending := self._open.get(task)) and not ending.expired():
            ending.reschedule(0)

    async def _carry(
        self, task: asyncio.Task[Any], interface: Interface, user: str, posts: HeldPosts, context: Context
    ) -> None:
        try:
            async with asyncio.timeout(None) as self._open[task]:  # `close` fails on a timeout that has exited
                await self._send_and_read(interface, user, posts, context)
        except TimeoutError:  # `_end` has ended the stream
            await posts.stored()
            raise _stopping() from None
        finally:
            del self._open[task]

    async def _send_and_read(self, interface: Interface, user: str, posts: HeldPosts, context: Context) -> None:
        try:
            async with asyncio.TaskGroup() as directions:
                directions.create_task(self._send(interface, user, context), name=f"timeline of {user}")
                await _read(interface, user, posts, context)
        except ExceptionGroup as errors:
            # If gRPC has cancelled this task meanwhile, the TaskGroup of Python 3.13 and later cancels it again.
            # gRPC prints a traceback if the task ends while that cancellation is pending.
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(0)
            raise errors.exceptions[0] from None

    async def _send(self, interface: Interface, user: str, context: Context) -> None:
        async with aclosing(self._service.timeline(user, BACKLOG_POSTS, interface.message_of)) as batches:
            backlog = await anext(batches)
            # The headers confirm that the timeline is open: later posts are live, not in the backlog.
            headers = asyncio.ensure_future(context.send_initial_metadata(()))
            try:
                await result_of(headers)
            finally:  # gRPC cannot end a call while it sends the headers
                await asyncio.gather(headers, return_exceptions=True)
            for message in backlog:
                await budget.write(context, message)
            async for batch in batches:
                for message in batch:
                    await budget.write(context, message)


async def _read(interface: Interface, user: str, posts: HeldPosts, context: Context) -> None:
    """Read posts until the client ends its side, and return once they are stored. Raise CallFailed."""
    try:
        may_be_greeting = bool(_user_in_metadata(context))  # otherwise, `serve` has read the first message
        while (raw := await receive(context)) is not None:
            message = interface.parse_message(raw)
            is_empty = not message.msg + interface.line_end  # some clients send that for a bare Enter
            is_post = not is_empty and (not may_be_greeting or _is_typed(message.msg))
            adding = posts.add(_text_of_post(interface, user, message)) if is_post else None
            del raw, message  # otherwise, each waiting or idle stream keeps two more copies of its last post
            if adding is not None:
                await adding
            may_be_greeting = False
    except CallFailed:
        await posts.stored()
        raise
    await posts.stored()


def _stopping() -> CallFailed:
    sentence = "this server is stopping; open the timeline again in a moment, or on another server"
    return CallFailed(grpc.StatusCode.UNAVAILABLE, "STOPPING", sentence)


def _user_in_metadata(context: Context) -> str:
    return next((str(value) for key, value in context.invocation_metadata() or () if key == "username"), "")


async def _user_in_first_message(interface: Interface, context: Context) -> str:
    """Read the greeting that opens the timeline. Its text is never a post. Raise CallFailed if there is none."""
    raw = await receive_first(context)
    if raw is None:
        sentence = "the timeline ended without a message; send the username first, or in the metadata"
        raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "NO_FIRST_MESSAGE", sentence)
    return interface.parse_message(raw).username


def _check_user(user: str) -> None:
    try:
        check_name(user)
    except Refused:
        raise unknown_user(user) from None


def _is_typed(text: str) -> bool:
    """Return whether a user typed this text. Greetings, such as "Set Stream", are short and have no line end."""
    return text.endswith("\n") or len(text.encode()) >= _CUT_LINE_BYTES


def _text_of_post(interface: Interface, user: str, message: Message) -> str:
    """Return the text of a message on the timeline of `user`, as the state stores it. Raise CallFailed."""
    if message.username not in (user, ""):
        raise CallFailed(
            grpc.StatusCode.INVALID_ARGUMENT,
            "OTHER_USER",
            f"this stream posts as {user}; open another timeline to post as {message.username[:80]!r}",
        )
    text = message.msg + interface.line_end
    try:
        check_texts((text,))
    except Refused as e:
        raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "REFUSED", str(e)) from None
    return text
