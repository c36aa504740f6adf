"""Describes one fault for the progress line, the page, report.json and junit.xml, which compute nothing themselves."""

from dataclasses import dataclass
from typing import Self

from chaos.records.record import FaultRecord


@dataclass(frozen=True, slots=True)
class FaultEntry:
    """The name, the time and the recovery of an injected fault. Its fields are keys of report.json."""

    window: int
    name: str
    at_seconds: float  # since the start of the clients
    healed_after_seconds: float | None  # since the fault; None: it was not undone
    seen_back_after_seconds: float | None  # since the fault; None: the cluster did not recover

    @classmethod
    def of(cls, fault: FaultRecord, began_ns: int) -> Self:
        """Describe a fault of a run whose clients started at `began_ns`."""
        return cls(
            window=fault.window,
            name=fault.name,
            at_seconds=_seconds(fault.at_ns - began_ns),
            healed_after_seconds=_seconds(fault.healed_ns - fault.at_ns) if fault.healed_ns else None,
            seen_back_after_seconds=_seconds(fault.recovered_ns - fault.at_ns) if fault.recovered_ns else None,
        )

    @property
    def time(self) -> str:
        return f"at {self.at_seconds:.1f} s"

    @property
    def recovery(self) -> str:
        healed, back = self.healed_after_seconds, self.seen_back_after_seconds
        undone = "" if healed is None else f"undone after {healed:.1f} s, "
        return undone + ("not seen healthy" if back is None else f"healthy after {back:.1f} s")

    def __str__(self) -> str:
        return f"{self.name}, {self.time}, {self.recovery}"


def _seconds(ns: int) -> float:
    return round(ns / 1e9, 3)
