"""Read timelines: each post once and in order, whichever masters fail. The cursor is the only state.

A timeline has no timer and makes no pause. It may take any time to open, while its master answers probes (link.py).
"""

import math
from collections.abc import AsyncGenerator, Sequence

from tinysns.client import results
from tinysns.client._links.masters import Masters
from tinysns.client._links.pauses import Work
from tinysns.client._links.retrying import raise_if_final
from tinysns.client._links.stream import FAILURES, OpenAgain
from tinysns.client.errors import UpgradeNeeded
from tinysns.client.results import TimelinePost
from tinysns.client.waits import Waiting
from tinysns.wire.v1 import sns_pb2


class Start(list[TimelinePost]):
    """An empty batch that reports the opening of a timeline. All of its posts come after `cursor`."""

    def __init__(self, cursor: int) -> None:
        self.cursor = cursor


async def batches_of(
    masters: Masters,
    waiting: Waiting,
    request: sns_pb2.TimelineRequest,
    only: Sequence[str] = (),
    idle_seconds: float | None = None,
    token: str = "",
    with_start: bool = False,
) -> AsyncGenerator[list[TimelinePost]]:
    """Yield posts in batches as they arrive.

    If the request asks for a backlog, it is the first batch. With `until_now`, the timeline ends after the existing
    posts. `idle_seconds`: after those, yield an empty batch for each such time without posts. `token`: the user's.
    `with_start`: yield a Start first, in place of a backlog.

    Raise Definite for an unknown user, and CursorAhead for a cursor that the cluster has not reached. The cause is the
    master's error.
    """
    request.quiet = True
    if not request.until_now:
        masters.expect_timelines()
    end_position = math.inf
    while request.after_position < end_position:
        link, has_caught_up = await masters.pick_for_timeline(waiting, only), False
        masters.note_timeline(link)
        is_first, start = True, None
        try:
            with link.timeline(request, token, is_pinned=bool(only)) as timeline:
                while (message := await timeline.next(idle_seconds if has_caught_up else None)) is not None:
                    masters.resuming.discard(waiting)
                    waiting.end()
                    has_caught_up |= message.caught_up
                    end_position = min(end_position, message.end_position or math.inf)
                    posts = results.decode_posts(message, request.after_position)
                    if with_start:
                        with_start, posts = False, [] if request.backlog else posts
                        begin = posts[0].position - 1 if posts else message.cursor
                        start = Start(begin if request.newest else request.after_position)
                    if posts or message.cursor:  # the next master continues after this message
                        request.after_position = message.cursor or posts[-1].position
                        request.newest, request.backlog = 0, False
                    if request.deletions:
                        if is_first and not message.deletions_cursor:
                            raise UpgradeNeeded(f"{link.address} cannot report deletions; upgrade it to release 0.4.0")
                        request.deletions_cursor = message.deletions_cursor or request.deletions_cursor
                        posts = results.decode_deletions(message) + posts  # first, or a cursor would pass them
                    if start is not None:
                        yield start
                    is_first, start = False, None
                    if posts or not (message.posts or message.caught_up):
                        yield posts
            return
        except OpenAgain:
            continue
        except FAILURES as e:
            raise_if_final(e)
            if not waiting.has_begun:
                waiting.begin()
            if not only:
                masters.resuming.add(waiting)
            waiting.reason = link.describe(e)
            link.note_failure(Work.TIMELINE, e)
