"""The news that a timeline passes to its stream: Opened, then deliveries, then Ended."""

from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Self, TypeAlias

from tinysns.replication.interface import NotServing
from tinysns.rpc.failures import CallFailed
from tinysns.service.timelines.batches import Batch, Deleted, Item
from tinysns.storage.schema import FOREVER
from tinysns.wire.v1.sns_pb2 import Posts


class Opened:
    """The timeline has its starting point: all later posts come after it."""


@dataclass(slots=True, eq=False)
class Delivery:
    """One `Posts` message of sns.proto. Do not change it: many timelines share it, with its weight and its bytes."""

    batches: Sequence[Batch] = ()
    cursor: int = 0
    caught_up: bool = False
    end_position: int = 0
    deleted: Sequence[Deleted] = ()
    deletions_cursor: int = 0
    weight_bytes: int = field(init=False, default=0)
    post_count: int = field(init=False, default=0)
    places: int = field(init=False, default=0)  # in the queues of the hub (budget.py)
    _serialised: bytes | None = field(init=False, default=None)

    def __post_init__(self) -> None:
        self.weight_bytes = len(self.deleted) * Deleted.weight_bytes
        for batch in self.batches:
            self.weight_bytes += batch.weight_bytes
            self.post_count += len(batch.posts)

    @classmethod
    def of(cls, item: Item) -> Self:
        return cls((item,)) if isinstance(item, Batch) else cls(deleted=(item,))

    @property
    def items(self) -> Sequence[Item]:
        return [*self.deleted, *self.batches]

    @property
    def is_empty(self) -> bool:
        """Whether a client would take it for a heartbeat."""
        return not self.weight_bytes and not self._has_fields

    def serialised(self) -> bytes:
        if self._serialised is None:
            parts = [item.native for item in self.items]
            if self._has_fields:
                fields = Posts(
                    cursor=self.cursor,
                    caught_up=self.caught_up,
                    end_position=self.end_position,
                    deletions_cursor=self.deletions_cursor,
                )
                parts.append(fields.SerializeToString())
            self._serialised = b"".join(parts)
        return self._serialised

    @property
    def _has_fields(self) -> bool:
        return bool(self.cursor or self.caught_up or self.end_position or self.deletions_cursor)


class Ended(NamedTuple):
    """The last news of a timeline. It has no error after the posts of `until_now`."""

    error: CallFailed | NotServing | None = None


News: TypeAlias = Opened | Delivery | Ended


def take_message(waiting: deque[Delivery], max_bytes: int) -> list[Delivery]:
    """Remove and return the parts of one message: up to the weight `max_bytes`, but at least one.

    Clients handle the deletions of a message before its posts. So a deletion that follows a post begins a new message.
    """
    taken = [waiting.popleft()]
    size_bytes = taken[0].weight_bytes
    while waiting:
        size_bytes += waiting[0].weight_bytes
        if size_bytes > max_bytes or (waiting[0].deleted and taken[-1].batches):
            break
        taken.append(waiting.popleft())
    return taken


def joined(parts: Sequence[Delivery]) -> Delivery:
    """Return one delivery with the items of all parts."""
    if len(parts) == 1:
        return parts[0]
    batches = [batch for part in parts for batch in part.batches]
    return Delivery(batches, deleted=[deleted for part in parts for deleted in part.deleted])


def whole_index_before(rest: Iterable[Delivery]) -> int:
    """Return `whole_index` (progress.py) for the message before these items. An entry's deletions are neighbours."""
    first = next(iter(rest), None)
    return first.deleted[0].entry_index - 1 if first and first.deleted else FOREVER
