"""Judges the budgets of a run.

A budget limits the *net gap* of every fault of one kind. That is the longest gap (gaps.py) of any Python
client, or the longest wait of a login or of the crowd, from the fault until the cluster is healthy, minus the longest
wait of the baseline's client in that time. Users' budgets depend on this meaning, so do not change it.
"""

import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import StrEnum

from chaos.measures.costs import CheckedFault
from chaos.measures.waits import Client
from chaos.records.plan import Plan
from chaos.records.record import FaultRecord


class BudgetResult(StrEnum):
    HELD = "held"
    EXCEEDED = "exceeded"
    NOT_CHECKED = "not checked"  # no fault of its kind was measured
    NO_LIMIT = "no limit"


@dataclass(frozen=True, slots=True)
class NetGap:
    fault: FaultRecord
    ms: float

    @property
    def whole_ms(self) -> int:
        """The figure of all reports. It is rounded up, so that a budget of this value holds."""
        return math.ceil(self.ms)

    @property
    def place(self) -> str:
        return f"window {self.fault.window}, {self.fault.name}"


@dataclass(frozen=True, slots=True)
class Budget:
    """A kind of fault, its limit (0: none), and the net gap of each such fault that was measured."""

    kind: str
    limit_ms: float
    gaps: tuple[NetGap, ...]

    @property
    def worst(self) -> NetGap | None:
        return max(self.gaps, key=lambda gap: gap.ms, default=None)

    @property
    def problems(self) -> list[str]:
        """A sentence for each fault that has exceeded the limit."""
        return [
            f"{gap.place}: a client had a net gap of {gap.whole_ms} ms, the budget is {self.limit_ms:.10g} ms"
            for gap in self.gaps
            if 0 < self.limit_ms < gap.ms
        ]

    @property
    def result(self) -> BudgetResult:
        if not self.limit_ms:
            return BudgetResult.NO_LIMIT
        if not self.gaps:
            return BudgetResult.NOT_CHECKED
        return BudgetResult.EXCEEDED if self.problems else BudgetResult.HELD


def judge_budgets(plan: Plan, faults: Iterable[CheckedFault]) -> tuple[Budget, ...]:
    """Return the budgets of the plan, and then one without a limit for each other kind of fault that was measured."""
    gaps: dict[str, list[NetGap]] = {kind: [] for kind in plan.budgets_ms}
    for checked in faults:
        if gap := net_gap(checked):
            gaps.setdefault(gap.fault.kind, []).append(gap)
    return tuple(Budget(kind, plan.budgets_ms.get(kind, 0), tuple(of_kind)) for kind, of_kind in gaps.items())


def net_gap(checked: CheckedFault) -> NetGap | None:
    """Return None if the records of this fault are incomplete."""
    if not checked.is_measured:
        return None
    login_ms, crowd = checked.waits.longest_ms.get(Client.ARRIVALS, 0), checked.waits.crowd_ms
    gap_ms = max(*checked.gaps_ms.values(), login_ms, crowd.last if crowd else 0)
    return NetGap(checked.fault, max(0, gap_ms - checked.fault.baseline_wait_ms))


def budget_warnings(plan: Plan) -> Iterator[str]:
    """Yield a warning for each budget that no run of this plan can exceed."""
    kinds = {step.kind for step in plan.steps}
    for kind, limit_ms in plan.budgets_ms.items():
        if kind not in kinds:
            yield f"The budget of {kind} matches no fault of this run: add that fault, or remove the budget."
        elif not limit_ms:
            yield f"The budget of {kind} is 0, which sets no limit."
