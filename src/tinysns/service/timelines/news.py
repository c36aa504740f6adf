"""The news that a timeline passes to its stream: Opened, then deliveries, then Ended."""

from collections.abc import Sequence
from typing import NamedTuple, TypeAlias

from tinysns.replication.interface import NotServing
from tinysns.rpc.failures import CallFailed
from tinysns.service.timelines.batches import Batch, Deleted
from tinysns.wire.v1.sns_pb2 import Posts


class Opened:
    """The timeline has its starting point: all later posts come after it."""


class Delivery(NamedTuple):
    """One `Posts` message of sns.proto. Without any field, it is a heartbeat."""

    batches: Sequence[Batch] = ()
    cursor: int = 0
    caught_up: bool = False
    end_position: int = 0
    deleted: Sequence[Deleted] = ()
    deletions_cursor: int = 0

    @property
    def items(self) -> Sequence[Batch | Deleted]:
        return [*self.deleted, *self.batches] if self.deleted else self.batches

    @property
    def weight_bytes(self) -> int:
        return sum([item.weight_bytes for item in self.items])

    def serialised(self) -> bytes:
        parts = [item.native for item in self.items]
        if self.cursor or self.caught_up or self.end_position or self.deletions_cursor:
            fields = Posts(
                cursor=self.cursor,
                caught_up=self.caught_up,
                end_position=self.end_position,
                deletions_cursor=self.deletions_cursor,
            )
            parts.append(fields.SerializeToString())
        return b"".join(parts)


class Ended(NamedTuple):
    """The last news of a timeline. It has no error after the posts of `until_now`."""

    error: CallFailed | NotServing | None = None


News: TypeAlias = Opened | Delivery | Ended
