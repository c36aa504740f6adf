"""Read timelines: each post once and in order, whichever masters fail. The cursor is the only state.

A timeline has no timer. It may take any time to open, as long as its link finds the master alive (watchdog.py).
"""

from collections.abc import AsyncGenerator, Sequence

from grpc.aio import AioRpcError

from tinysns.client import results
from tinysns.client._links.masters import Masters
from tinysns.client._links.retrying import CALL_ERRORS, Tries, raise_if_final
from tinysns.client._links.timeline_stream import OpenAgain
from tinysns.client.results import TimelinePost
from tinysns.client.waits import Waiting
from tinysns.domain.pace import MASTER_HEARTBEAT_SECONDS
from tinysns.rpc.failures import info
from tinysns.wire.v1 import sns_pb2

HEARTBEAT_MS = round(1000 * MASTER_HEARTBEAT_SECONDS)
# A longer token gets a call of its own. A request of more than 1 KiB would end the stream that all timelines share.
_SHARED_TOKEN_CHARACTERS = 512


async def batches_of(
    masters: Masters,
    waiting: Waiting,
    request: sns_pb2.TimelineRequest,
    only: Sequence[str] = (),
    idle_seconds: float | None = None,
    token: str = "",
) -> AsyncGenerator[list[TimelinePost]]:
    """Yield posts in batches as they arrive. An empty batch means that there are no more at the moment.

    If the request asks for a backlog, it is the first batch. With `until_now`, the timeline ends after the existing
    posts. `idle_seconds`: yield an empty batch after each such time without posts. `token`: that of the user.

    Raise Definite for an unknown user, and CursorAhead for a cursor that the cluster has not reached. The cause is the
    master's error.
    """
    request.quiet = True
    if not request.until_now:
        masters.expect_timelines()
        request.token = token if len(token) <= _SHARED_TOKEN_CHARACTERS else ""
    tries = Tries(masters, waiting, only)
    while True:
        link = await masters.pick_for_timeline(tries.avoid, only)
        error: BaseException | None = None
        try:
            with link.timeline(request, idle_seconds, "" if request.token else token, may_move=not only) as call:
                async for message in call:
                    tries.backoff.succeeded()
                    waiting.end()
                    posts = results.decode_posts(message, request.after_position)
                    if posts or message.cursor:  # the next stream continues after this message
                        request.after_position = message.cursor or posts[-1].position
                        request.newest, request.backlog = 0, False
                    if posts or not (message.posts or message.caught_up):
                        yield posts
            if request.until_now:
                return
        except OpenAgain:
            tries.avoid.clear()
            continue
        except CALL_ERRORS as e:
            if request.token and isinstance(e, AioRpcError) and info(e)[0] == "DENIED":
                request.token = ""  # a master of release 0.2.0 reads tokens only from metadata
                continue
            raise_if_final(e)
            error = e
        if not waiting.has_begun:
            waiting.begin()
        await tries.failed(link, error)
