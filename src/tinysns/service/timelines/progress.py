"""How far a timeline has come in the log. Items from pages and from the hub pass here, so none is sent twice.

A client resumes from two numbers (sns.proto): `after_position` for posts, and `deletions_cursor`, a log index, for
deletions. If it has stored only the position, its deletions resume at the log entry of that position.

So items must arrive here in this order:

- A deletion comes before all posts of later entries. Otherwise, a stored position would pass it.
- A deletion comes after its own post, unless that is never sent.
- Deletions ascend by their *place*: their entry, then the position of their post.
"""

from dataclasses import dataclass, replace
from typing import Self

from tinysns.domain.positions import end_of, entry_of
from tinysns.service.timelines.news import Delivery
from tinysns.wire.v1.sns_pb2 import TimelineRequest


def wants_deletions(request: TimelineRequest) -> bool:
    return request.deletions and not request.until_now


@dataclass(slots=True)
class Progress:
    """Both values only grow. An item is *handled* if it was sent, or if the client does not need it."""

    position: int = 0
    """All posts up to this position are handled."""
    deletion_place: tuple[int, int] | None = None
    """All deletions up to this place are handled. None: the client wants no deletions."""

    @classmethod
    def of_request(cls, request: TimelineRequest, applied_index: int) -> Self:
        """Return the start of a timeline that opens at this log index."""
        if not wants_deletions(request):
            return cls(request.after_position)
        if request.deletions_cursor:
            handled_index = request.deletions_cursor
        elif request.after_position:
            handled_index = max(1, entry_of(request.after_position) - 1)
        else:
            handled_index = applied_index
        return cls(request.after_position, _place_after(min(handled_index, applied_index)))

    @property
    def deletions_cursor(self) -> int:
        """The last entry whose deletions are all handled; 0 if the client wants none."""
        return self.deletion_place[0] - 1 if self.deletion_place else 0

    def has_passed(self, index: int) -> bool:
        """Return whether all posts and deletions up to this entry are handled."""
        return self.position >= end_of(index) and (self.deletion_place is None or self.deletions_cursor >= index)

    def deliver(self, message: Delivery, whole_index: int) -> Delivery | None:
        """Move over the items of one message. Return those that were not handled, or None if all were.

        `whole_index`: no further deletion follows from the entries up to this one. A message can end inside an entry.
        """
        if message.batches and message.batches[0].first_position <= self.position:
            rests = (batch.after(self.position) for batch in message.batches)
            message = replace(message, batches=[rest for rest in rests if rest])
        if message.batches:
            self.position = message.batches[-1].last_position
        if message.deleted:
            message = self._deliver_deletions(message, whole_index)
        return message if message.weight_bytes else None

    def pass_entries(self, last_index: int) -> None:
        """Record that all posts and deletions up to this entry are handled."""
        self.position = max(self.position, end_of(last_index))
        self._pass_deletions(last_index)

    def _deliver_deletions(self, message: Delivery, whole_index: int) -> Delivery:
        deleted = [one for one in message.deleted if self.deletion_place and one.place > self.deletion_place]
        if not deleted:
            return Delivery(message.batches)
        self.deletion_place = deleted[-1].place
        self._pass_deletions(min(deleted[-1].entry_index, whole_index))
        return Delivery(message.batches, deleted=deleted, deletions_cursor=self.deletions_cursor)

    def _pass_deletions(self, last_index: int) -> None:
        if self.deletion_place:
            self.deletion_place = max(self.deletion_place, _place_after(last_index))


def _place_after(entry_index: int) -> tuple[int, int]:
    """Return the place between the deletions of this entry and those of the next one."""
    return entry_index + 1, 0
