"""Measure the cost of queries without a clock."""

from tinysns.storage.lookups import Lookups


class Steps:
    """Counts what SQLite does for queries, in hundreds of steps of its machine."""

    def __init__(self, lookups: Lookups) -> None:
        self._count = 0
        with lookups.view() as view:
            view.database.set_progress_handler(self._step, 100)

    def _step(self) -> int:
        self._count += 1
        return 0

    def taken(self) -> int:
        """Since the last call."""
        count, self._count = self._count, 0
        return count
