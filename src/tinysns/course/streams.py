"""Timeline streams of course clients, which check neither the result of a post nor the end of a stream.

A stream ends when its client hangs up. It ends earlier in three cases only:

    at its start         the first message names no user, or an unknown user
    after a bad post     it is too long, empty, by another user or not UTF-8; earlier posts are stored first
    with this process    an orderly stop first stores all received posts; a kill loses up to MAX_HELD_POSTS posts

Posts are written through a session (room.py). The timeline is read from a cursor. Neither depends on the other.
"""

import asyncio
from contextlib import aclosing
from typing import Any

import grpc

from tinysns.course.interfaces import Interface
from tinysns.course.room import HeldPosts, Room
from tinysns.course.service import Service
from tinysns.domain.names import Refused, check_name, check_texts
from tinysns.rpc.errors import CallFailed
from tinysns.rpc.raw import Context, parse, receive, receive_first
from tinysns.rpc.refusals import unknown_user
from tinysns.runtime.tasks import Tasks

BACKLOG_POSTS = 20
"""sent first, newest first; new posts follow in order"""


class Streams:
    """The timeline streams of a process."""

    def __init__(self, service: Service, tasks: Tasks) -> None:
        self._service = service
        self._room = Room(service.session, tasks)
        self._open: dict[asyncio.Task[Any], asyncio.Timeout] = {}
        self._closing = False

    async def serve(self, interface: Interface, _: object, context: Context) -> None:
        """Serve one stream until its client hangs up. A client that only ends its side continues to receive posts."""
        posts = None
        try:
            user = opening_user(interface, await receive_first(context))
            if self._closing:
                raise _stopping()
            posts = HeldPosts(user, self._room)
            await self._carry(interface, user, posts, context)
        except CallFailed as e:
            await e.end(context, definite=posts is None or not posts.begun)

    async def close(self) -> None:
        """End all streams and reject new ones. Return once all received posts are stored."""
        self._closing = True
        for ending in self._open.values():
            ending.reschedule(0)
        while unfinished := {*self._open, *self._room.writers}:
            await asyncio.wait(unfinished)

    async def _carry(self, interface: Interface, user: str, posts: HeldPosts, context: Context) -> None:
        task = asyncio.current_task()
        assert task is not None
        try:
            async with asyncio.timeout(None) as self._open[task], asyncio.TaskGroup() as directions:
                directions.create_task(self._send(interface, user, context), name=f"timeline of {user}")
                await _read(interface, user, posts, context)
        except TimeoutError:  # `close` has ended the stream
            await posts.stored()
            raise _stopping() from None
        except ExceptionGroup as errors:
            raise errors.exceptions[0] from None
        finally:
            del self._open[task]

    async def _send(self, interface: Interface, user: str, context: Context) -> None:
        async with aclosing(self._service.timeline(user, BACKLOG_POSTS, interface.message_of)) as batches:
            backlog = await anext(batches)
            # The headers confirm that the timeline is open: later posts are live, not in the backlog.
            told = asyncio.ensure_future(context.send_initial_metadata(()))
            try:
                await asyncio.shield(told)
            finally:  # gRPC cannot end a call while it sends the headers
                await asyncio.gather(told, return_exceptions=True)
            for message in backlog:
                await context.write(message)
            async for batch in batches:
                for message in batch:
                    await context.write(message)


async def _read(interface: Interface, user: str, posts: HeldPosts, context: Context) -> None:
    """Read posts until the client ends its side, and return once they are stored. Raise CallFailed."""
    try:
        while (raw := await receive(context)) is not None:
            await posts.add(text_of_post(interface, user, raw))
    except CallFailed:
        await posts.stored()
        raise
    await posts.stored()


def _stopping() -> CallFailed:
    sentence = "this server is stopping; open the timeline again, here in a moment or on another one"
    return CallFailed(grpc.StatusCode.UNAVAILABLE, "STOPPING", sentence)


def opening_user(interface: Interface, raw: bytes | None) -> str:
    """Return the user in the first message of a stream, which opens the timeline. Raise CallFailed if there is none.

    The text of this message is never a post. Course clients send "Set Stream", "INIT", "conn-establish", nothing, or
    something else. `raw` is None if the client sent no message.
    """
    if raw is None:
        raise CallFailed(
            grpc.StatusCode.INVALID_ARGUMENT,
            "NO_FIRST_MESSAGE",
            "a timeline opens with a message that has the username of its reader; this one ended without any",
        )
    user = parse(interface.message, raw).username
    try:
        check_name(user)
    except Refused:
        raise unknown_user(user) from None
    return user


def text_of_post(interface: Interface, user: str, raw: bytes) -> str:
    """Return the text of a later message on the timeline of `user`, as the state stores it. Raise CallFailed."""
    message = parse(interface.message, raw)
    if message.username != user:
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
