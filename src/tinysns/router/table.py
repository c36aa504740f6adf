"""The routing table: the state of all masters, according to their reports.

- The leader is the one of the newest term that connected masters report (reports.py). So a router never contradicts
  the consensus group.
- Clients are not sent to a master if its stream has ended, if it is silent, or if most other voters have lost it.
  The other masters notice a hang first. A master that most others cannot reach has no quorum. In the first two cases,
  only this router has lost the master, and the next report brings it back.
- If the leader reports that it does not lead, the table has no leader until a newer term, or until it leads again.
- Roles come from the settings. While hosts change, they can differ from those in the consensus group. That costs only
  time, because every master accepts all calls.
- Timelines spread only to masters that serve and keep up. No write waits for a single master, so it can fall behind.
- The table is empty after a restart, and fills as soon as the masters have connected again.

This module has no clock and no IO. Callers pass monotonic times.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from tinysns.domain import pace
from tinysns.router.reports import agreed_leader, check_report
from tinysns.router.spillover import Spillover
from tinysns.runtime.settings import Member
from tinysns.wire.v1 import router_pb2 as pb

MAX_LAG_SECONDS = 5.0  # timelines leave a master that applies entries later than this; over two report intervals


@dataclass(frozen=True, slots=True)
class Lag:
    """Measures how long a master takes to reach `goal_index`, which the voters had applied at the time `goal_at`."""

    goal_index: int
    goal_at: float
    is_behind: bool

    def after_report(self, applied_index: int, voters_index: int, at: float) -> "Lag":
        is_late = at - self.goal_at > MAX_LAG_SECONDS
        if applied_index >= min(self.goal_index, voters_index):  # the voters' index falls after a restore
            return Lag(voters_index, at, is_late and applied_index < voters_index)
        return Lag(self.goal_index, self.goal_at, is_late or self.is_behind)


@dataclass(slots=True)
class Row:
    """One master."""

    report: pb.KnownMaster
    reported_at: float
    stream: int  # of its last report; the end of an older stream is ignored
    lag: Lag
    has_ended: bool = False  # that stream


class Table:
    """The `members` that have reported. `on_change` is called after each change that affects routes."""

    def __init__(self, members: Sequence[Member], silence_seconds: float, on_change: Callable[[], None]) -> None:
        self._members = members
        self._silence_seconds = silence_seconds
        self._on_change = on_change
        self._rows: dict[str, Row] = {}
        self._connected: list[pb.KnownMaster] = []
        self._dead: list[str] = []
        self._readers: list[str] = []
        self._up_to_date: list[str] = []
        self._shape: object = ("", 0, [], [], [], False, False, False)
        self.spillover = Spillover()
        self._reported_at = 0.0  # of the newest report
        self.clients = 0
        """How many clients have timelines on the connected masters."""
        self.is_crowded = False
        """Whether these masters have more than a few timelines."""
        self.leader = ""
        """The address of the leader; empty while none is known and connected."""
        self.term = 0
        """The newest term in which a leader is reported."""

    def record(self, report: pb.KnownMaster, stream: int, at: float) -> None:
        """Store a report that came on this stream. Raise ReportRejected."""
        self.check(report)
        old = self._rows.get(report.address)
        if old is not None and not report.state.name:
            report = old.report  # a report with only an address replaces nothing
        report.connected = True
        self._rows[report.address] = Row(report, at, stream, self._lag(report, old, at))
        self._reported_at = at
        self._update()

    def check(self, report: pb.KnownMaster) -> None:
        """Raise ReportRejected if `record` would. Store nothing."""
        check_report(report, self._members, [r for r in self._reports() if r.address != report.address])

    def is_current(self, address: str, stream: int) -> bool:
        """Return whether the master's last report came on this stream."""
        return address in self._rows and self._rows[address].stream == stream

    def ended(self, address: str, stream: int) -> None:
        """Disconnect the master, unless it has reported on a newer stream."""
        if self.is_current(address, stream):
            row = self._rows[address]
            row.has_ended = True
            self._disconnect((row,))

    def expire(self, at: float) -> None:
        """Disconnect the masters that were silent for too long."""
        self._disconnect([row for row in self._connected_rows() if at - row.reported_at >= self._silence_seconds])

    def forgive(self, at: float) -> None:
        """Restart all silence timeouts, because the router itself was suspended."""
        for row in self._connected_rows():
            row.reported_at = at

    def next_expiry(self) -> float | None:
        """Return the next time at which `expire` may have something to do."""
        return min((row.reported_at + self._silence_seconds for row in self._connected_rows()), default=None)

    def connected(self) -> list[pb.KnownMaster]:
        """Return the masters that clients can be sent to: the connected voters, and the `readers`."""
        return self._connected

    def readers(self) -> list[str]:
        """Return the addresses of the readers that are connected, serve, and are not behind."""
        return self._readers

    def up_to_date(self) -> list[str]:
        """Return the addresses of all masters that are connected, serve, and are not behind."""
        return self._up_to_date

    def dead(self) -> list[str]:
        """Return the addresses of the masters that most other voters have lost."""
        return self._dead

    def hanging(self) -> set[str]:
        """Return the dead masters that have not closed their connections, as a killed one does."""
        return {address for address in self._dead if not self._rows[address].has_ended}

    def known(self) -> tuple[Row, ...]:
        """Return all masters that have reported, in the order of the settings."""
        return tuple(sorted(self._rows.values(), key=lambda row: row.report.state.rank))

    @property
    def log_index(self) -> int:
        """The log index that all connected voters have applied."""
        return min((r.state.applied_index for r in self._voters()), default=0)

    def _lag(self, report: pb.KnownMaster, old: Row | None, at: float) -> Lag:
        index, voters_index = report.state.applied_index, self.log_index
        if not report.reader:  # it counts in `log_index` itself
            voters_index = max((r.state.applied_index for r in self._voters()), default=0)
        if old is None:
            return Lag(voters_index, at, report.reader and index < voters_index)
        return old.lag.after_report(index, voters_index, at)

    def _connected_rows(self) -> Iterator[Row]:
        return (row for row in self._rows.values() if row.report.connected)

    def _reports(self) -> list[pb.KnownMaster]:
        return [row.report for row in self._connected_rows()]

    def _voters(self) -> list[pb.KnownMaster]:
        return [report for report in self._reports() if not report.reader]

    def _lost_to_most(self, reports: Sequence[pb.KnownMaster]) -> list[str]:
        """Return the addresses of the masters that most others have lost. `reports`: those of the connected voters.

        If these are all connected voters, return none. There is no quorum then, so no other master would serve a
        client better.
        """
        named = {peer.name for r in reports for peer in r.state.lost_peers}
        suspects = (row.report for row in self._rows.values() if row.report.state.name in named)
        lost = [suspect.address for suspect in suspects if _is_lost_to_most(suspect, reports)]
        return lost if any(r.address not in lost for r in reports) else []

    def _disconnect(self, rows: Iterable[Row]) -> None:
        for row in rows:
            row.report.connected = False
        self._update()

    def _update(self) -> None:
        """Evaluate the reports once for all clients, which wait for their routes during a failover."""
        reports = self._reports()
        self._dead = self._lost_to_most(self._voters())
        leader, self.term = agreed_leader(reports)
        rows = [row for row in self.known() if row.report.connected and row.report.address not in self._dead]
        fit = [r.report for r in rows if r.report.state.serving and not r.lag.is_behind]
        self._up_to_date, self._readers = [r.address for r in fit], [r.address for r in fit if r.reader]
        self._connected = [
            r.report for r in rows if not r.report.reader or r.report.address in (*self._readers, leader)
        ]
        self.clients = sum(r.state.clients for r in reports)
        self.is_crowded = sum(r.state.open_streams for r in reports) > pace.FEW_CLIENTS
        self.leader = leader if any(r.address == leader for r in self._connected) else ""
        self.spillover.update(fit, pace.crowd_seconds(self.clients), self._reported_at)
        # Only thresholds of the load count, or each report would cost a new route for every client.
        load = self.is_crowded, self.spillover.of_reads, self.spillover.of_timelines
        serving = [(r.address, r.state.serving) for r in self._connected]
        shape = self.leader, self.term, serving, self._dead, self._up_to_date, *load
        if shape != self._shape:
            self._shape = shape
            self._on_change()


def _is_lost_to_most(master: pb.KnownMaster, connected: Sequence[pb.KnownMaster]) -> bool:
    others = [r.state.lost_peers for r in connected if r is not master]
    name, incarnation = master.state.name, master.state.incarnation
    votes = sum(any(p.name == name and p.incarnation >= incarnation > 0 for p in peers) for peers in others)
    return 2 * votes > len(others)
