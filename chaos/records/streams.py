"""Lets the checks read a history of any length, without holding it in memory."""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Generic, TypeVar

_Item = TypeVar("_Item")


class Stream(Collection[_Item]):
    """Items that `read` yields again for each iteration. `length`: their number, if it is known without reading."""

    def __init__(self, read: Callable[[], Iterator[_Item]], length: int | None = None) -> None:
        self._read, self._length = read, length

    def __iter__(self) -> Iterator[_Item]:
        return self._read()

    def __len__(self) -> int:
        if self._length is None:
            self._length = sum(1 for _ in self)
        return self._length

    def __bool__(self) -> bool:
        return any(True for _ in self)

    def __contains__(self, wanted: object) -> bool:
        return any(item == wanted for item in self)


class Numbers:
    """A list of numbers in which consecutive ones take no memory."""

    def __init__(self) -> None:
        self._ranges: list[range] = []

    def append(self, number: int) -> None:
        is_next = bool(self._ranges) and self._ranges[-1].stop == number
        first = self._ranges.pop().start if is_next else number
        self._ranges.append(range(first, number + 1))

    def read(self) -> Iterator[int]:
        return (number for numbers in self._ranges for number in numbers)


class Slices(Generic[_Item]):
    """Cuts items, which are in order of time, into slices. `span` returns when an item began and when it ended."""

    def __init__(self, items: Iterable[_Item], span: Callable[[_Item], tuple[int, int]]) -> None:
        self._items, self._span, self._kept = iter(items), span, deque[_Item]()

    def between(self, begin_ns: int, end_ns: int) -> list[_Item]:
        """Return the items that overlap this time, and at least one on each side if it exists.

        `begin_ns` must not be lower than in the call before, because earlier items are dropped.
        """
        kept, span = self._kept, self._span
        while True:
            while len(kept) > 1 and span(kept[1])[1] < begin_ns:
                kept.popleft()
            if (kept and span(kept[-1])[0] > end_ns) or (item := next(self._items, None)) is None:
                return list(kept)
            kept.append(item)
