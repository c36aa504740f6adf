"""Read timelines: each post once and in order, whichever masters fail. The cursor is the only state."""

import asyncio
from collections.abc import AsyncGenerator, Sequence

import grpc

from tinysns.client import results
from tinysns.client.errors import CursorAhead, Definite
from tinysns.client.links import Link, cancelled_from_outside
from tinysns.client.masters import Backoff, Masters
from tinysns.client.results import TimelinePost
from tinysns.client.waits import Waiting
from tinysns.rpc.failures import info
from tinysns.wire.v1 import sns_pb2

HEARTBEAT_MS = 200
_SILENT_HEARTBEATS = 3
_HELD_SECONDS = 1.0  # a stream that was open for so long counts as a success, even without messages

# Errors that all masters would return.
_FINAL = (
    grpc.StatusCode.NOT_FOUND,
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.OUT_OF_RANGE,
    grpc.StatusCode.FAILED_PRECONDITION,
    grpc.StatusCode.UNIMPLEMENTED,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.UNAUTHENTICATED,
)


def final_error(error: grpc.aio.AioRpcError) -> Definite | None:
    """Return the error to raise if all masters would return it, or None if another master may help."""
    reason, _ = info(error)
    if error.code() not in _FINAL and reason != "TOO_LONG":  # "overloaded" has the same code, but is not final
        return None
    kind = CursorAhead if reason == "CURSOR_AHEAD" else Definite
    return kind(error.details() or error.code().name)


async def batches_of(
    masters: Masters, waiting: Waiting, request: sns_pb2.TimelineRequest, only: Sequence[str]
) -> AsyncGenerator[list[TimelinePost]]:
    """Yield posts in batches as they arrive. An empty batch means that there are no more at the moment.

    If the request asks for a backlog, it is the first batch. With `until_now`, the timeline ends after the existing
    posts. Without heartbeats, the caller must check the health of silent masters: see `Masters.probe_timelines`.

    If the reader is slow, gRPC's flow control stops the master, so posts do not pile up.

    Raise Definite for an unknown user, and CursorAhead for a cursor that the cluster has not reached. The cause is the
    master's error.
    """
    leave, backoff = "", Backoff(masters)
    while True:
        link = await masters.pick_for_timeline(leave, only)
        stream = _Stream(link, request, backoff.timeout_factor)
        received = False
        try:
            async for message in stream.call:
                received = True
                backoff.answered()
                posts = results.decode_posts(message, request.after_position)
                if posts or message.cursor:  # the next stream continues after this message
                    request.after_position = message.cursor or posts[-1].position
                    request.newest, request.backlog = 0, False
                if posts or not message.posts:
                    stream.pause()  # from here, the reader causes the silence
                    waiting.end()
                    yield posts
                stream.resume()
                waiting.begin()
            if request.until_now:
                return
        except grpc.aio.AioRpcError as e:
            if error := final_error(e):
                raise error from e
            waiting.reason = f"{link.address}: {e.details() or e.code().name}"
        except asyncio.CancelledError:
            if cancelled_from_outside():
                raise
            waiting.reason = f"{link.address} does not answer"
        finally:
            stream.close()
        leave = link.address
        if not received and not stream.was_held:
            await backoff.before_next()


class _Stream:
    """A Timeline stream from one master. It is cancelled if the master is silent for too long."""

    def __init__(self, link: Link, request: sns_pb2.TimelineRequest, timeout_factor: int) -> None:
        self._link = link
        self._loop = asyncio.get_running_loop()
        self._heartbeats = bool(request.heartbeat_ms)
        self._silence_seconds = _SILENT_HEARTBEATS * (request.heartbeat_ms or HEARTBEAT_MS) / 1000
        self._timeout_factor = timeout_factor  # until the first message: the master may have to catch up
        self._began_at = self._received_at = self._loop.time()
        self._paused = False
        self.call = link.timeline(request)
        link.calls.add(self.call)
        link.timelines += 1
        self._watchdog: asyncio.TimerHandle | None = None
        if self._heartbeats or request.backlog:  # otherwise, the first message may take any time
            self._watchdog = self._loop.call_later(self._silence_seconds * timeout_factor, self._watch)

    @property
    def was_held(self) -> bool:
        """Whether the stream was open for long enough to count as a success."""
        return self._loop.time() - self._began_at > _HELD_SECONDS

    def pause(self) -> None:
        """Ignore silence while the reader processes a batch."""
        self._paused = True

    def resume(self) -> None:
        """Watch for silence again, from now."""
        self._paused = False
        self._timeout_factor = 1
        self._received_at = self._loop.time()
        if not self._heartbeats:
            self._stop_watching()

    def close(self) -> None:
        self._stop_watching()
        self.call.cancel()
        self._link.calls.discard(self.call)
        self._link.timelines -= 1

    def _stop_watching(self) -> None:
        if self._watchdog is not None:
            self._watchdog.cancel()
            self._watchdog = None

    def _watch(self) -> None:
        silent_seconds = 0.0 if self._paused else self._loop.time() - self._received_at
        left_seconds = self._silence_seconds * self._timeout_factor - silent_seconds
        if left_seconds <= 0:
            self._link.probe()
            self.call.cancel()
        else:
            self._watchdog = self._loop.call_later(left_seconds, self._watch)
