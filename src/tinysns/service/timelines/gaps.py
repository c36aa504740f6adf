"""End a timeline that wants deletions if the cluster cannot tell which of its posts are gone.

That has two causes:

- Deletions are forgotten: below the level WHOLE_DAY, only the newest are stored, and a salvage can lose any of them.
- A restore has lost posts, for which no deletion exists.

A quiet timeline must not get this error only because its last post is old. It therefore gets newer cursors when it has
caught up (timeline.py) and while deletions are being pruned (hub.py), and each page of posts has one too.
"""

import grpc

from tinysns.domain.positions import entry_of
from tinysns.rpc.failures import CallFailed
from tinysns.storage.lookups import Lookups
from tinysns.wire.v1.sns_pb2 import TimelineRequest


def check_not_lost(lookups: Lookups, request: TimelineRequest) -> None:
    """Raise CallFailed if a cursor of the request is from a part of the log that a restore has lost."""
    if any(index and lookups.is_lost(index) for index in (entry_of(request.after_position), request.deletions_cursor)):
        raise _reload_needed(request.user, "the cluster was restored from a backup that is older than its cursor")


def check_not_forgotten(lookups: Lookups, user: str, next_index: int) -> None:
    """Raise CallFailed unless all deletions from this log entry on are stored."""
    if next_index <= lookups.forgotten_deletions_index():
        raise _reload_needed(user, "the cluster has forgotten deletions that came after its cursor")


def _reload_needed(user: str, cause: str) -> CallFailed:
    return CallFailed(
        grpc.StatusCode.OUT_OF_RANGE,
        "RELOAD_NEEDED",
        f"the timeline of {user!r} may have shown posts that are gone, because {cause}; discard its posts, load a"
        " page, and continue from the page's timeline_cursor",
    )
