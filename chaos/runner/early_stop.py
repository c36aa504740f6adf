"""Decides after each window whether the run continues, from the newest lines of the histories.

It ends a run early that has lost a post or exceeded a budget. The verdict comes later, from all lines.
"""

from collections.abc import Container, Mapping
from pathlib import Path

from chaos.measures.gaps import gaps_ms
from chaos.measures.waits import Client
from chaos.records.history import Result, history_files
from chaos.records.lines import HistoryLine, Tail
from chaos.records.record import FaultRecord


class EarlyStop:
    """Watches the writers and followers of a run directory."""

    def __init__(self, folder: Path, budgets_ms: Mapping[str, float]) -> None:
        self._budgets_ms = budgets_ms
        self._writers = [_GrowingHistory(path) for path in history_files(folder, "writer")]
        self._followers = [_Follower(path) for path in history_files(folder, "follower")]

    def why_stop(self, fault: FaultRecord) -> str:
        """Return "", or why the run must end after this fault."""
        acknowledged = {line.position for writer in self._writers for line in writer.look(Result.OK)}
        authors = {writer.author for writer in self._writers}
        for follower in self._followers:
            if lost := follower.lost(acknowledged, authors):
                return f"{follower.name} skipped the acknowledged post at position {min(lost)}"
        budget_ms = self._budgets_ms.get(fault.kind, 0)
        if budget_ms and fault.asked_ns and self._longest_ms(fault) - fault.baseline_wait_ms > budget_ms:
            # No figure: the verdict measures more clients, so the report would have two for one fault.
            return f"window {fault.window} exceeded the budget of {fault.kind}"
        return ""

    def _longest_ms(self, fault: FaultRecord) -> float:
        end_ns = fault.recovered_ns or fault.done_ns
        successes_ns = {
            Client.WRITES: [writer.times_ns for writer in self._writers],
            Client.TIMELINE: [follower.times_ns for follower in self._followers],
        }
        return max(gaps_ms(successes_ns, fault.asked_ns, end_ns).values(), default=0)


class _GrowingHistory:
    """One history. `times_ns`: the successes that the last `look` found, after the last one before them."""

    def __init__(self, path: Path) -> None:
        self.name, self.author, self.times_ns = path.stem, "", list[int]()
        self._tail = Tail(path)

    def look(self, success: str) -> list[HistoryLine]:
        """Return the new events of the kind `success`."""
        new = list(self._tail.lines(HistoryLine))
        self.author = next((line.author for line in new if line.event == "writer"), self.author)
        lines = [line for line in new if line.event == success]
        self.times_ns = [*self.times_ns[-1:], *(line.at_ns for line in lines)]
        return lines


class _Follower(_GrowingHistory):
    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self._missing, self._early, self._last = set[int](), set[int](), 0

    def lost(self, acknowledged: set[int], authors: Container[str]) -> list[int]:
        """Return the positions that it has skipped. `acknowledged`: those of the `authors` since the last call."""
        received = {line.position for line in self.look("got") if line.posted_by in authors} | self._early
        expected = self._missing | acknowledged
        self._last = max(self._last, max(received, default=0))
        self._missing, self._early = expected - received, received - expected
        return [position for position in self._missing if position < self._last]
