"""Measure the cost of queries without a clock."""

from tinysns.storage.reader import Reader


class Steps:
    """Counts what SQLite does for a reader, in hundreds of steps of its machine."""

    def __init__(self, reader: Reader) -> None:
        self._count = 0
        with reader.view() as view:
            view.database.set_progress_handler(self._step, 100)

    def _step(self) -> int:
        self._count += 1
        return 0

    def taken(self) -> int:
        """Since the last call."""
        count, self._count = self._count, 0
        return count
