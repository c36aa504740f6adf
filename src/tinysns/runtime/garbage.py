"""Keep the pauses of Python's garbage collector short, however many clients a process has.

A full collection visits all objects while it holds Python's lock: most of a second for 10,000 timelines. So objects
that survive one are frozen, and later ones skip them. Frozen objects are still freed with their last reference, but not
if they form a cycle. Most calls leave no cycles. If some pile up, one collection visits all objects again.
"""

import asyncio
import gc
from collections.abc import Mapping

_OLDEST_GENERATION = 2
# With Python's (700, 10, 10), every post to a few hundred timelines starts collections, which find nothing. The
# objects between two full collections are about as many with both.
_THRESHOLDS = (10_000, 1, 2)
_CHECK_SECONDS = 60.0
_OBJECTS_PER_TASK = 100  # about those of an open call


async def keep_pauses_short() -> None:
    """Run until cancelled."""
    gc.freeze()  # the imported modules
    needed = gc.get_freeze_count()
    thresholds = gc.get_threshold()
    gc.set_threshold(*_THRESHOLDS)
    gc.callbacks.append(_freeze_survivors)
    try:
        while True:
            await asyncio.sleep(_CHECK_SECONDS)
            if gc.get_freeze_count() > 2 * (needed + _OBJECTS_PER_TASK * len(asyncio.all_tasks())):
                gc.unfreeze()
                gc.collect()
                needed = gc.get_freeze_count()
    finally:
        gc.callbacks.remove(_freeze_survivors)
        gc.set_threshold(*thresholds)


def drop_tracebacks(error: BaseException | None) -> None:
    """Drop the traceback of this error, and those of the errors that led to it.

    A traceback keeps its frames and their variables, such as a message. If one of these refers to the error, only a
    collection frees them. It may never come, because the collector counts objects, not bytes.
    """
    if error is None or error.__traceback__ is None:  # an error can be its own cause, by way of a group
        return
    error.__traceback__ = None
    members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
    for earlier in (error.__cause__, error.__context__, *members):
        drop_tracebacks(earlier)


def _freeze_survivors(phase: str, info: Mapping[str, int]) -> None:
    if phase == "stop" and info["generation"] == _OLDEST_GENERATION:
        gc.freeze()
