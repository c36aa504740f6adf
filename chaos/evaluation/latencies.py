"""Computes the figures of the evaluation from the records of authors and followers."""

from collections.abc import Sequence
from dataclasses import dataclass

from chaos.checks.downtime import longest_ns
from chaos.checks.percentiles import Summary, summarise
from chaos.evaluation.experiment import FAULT_FREE_SECONDS, KillRecord, PostTimes

_BEFORE_SECONDS = 1.0  # a kill may lose posts that were typed this long before it


@dataclass(frozen=True, slots=True)
class Silences:
    """The longest time without a delivery for each kill of one target, in ms, and the number of posts lost by them."""

    target: str
    ms: Summary
    lost: int


@dataclass(frozen=True, slots=True)
class Figures:
    """The figures of one setup, with times in ms. `acknowledged`: None if the interface acknowledges no posts."""

    name: str
    posts_per_second: float
    acknowledged: Summary | None
    delivered: Summary
    silences: tuple[Silences, ...]


def posts_per_second(seen: PostTimes, seconds: float) -> float:
    """Return how many posts a second arrived in the first `seconds`."""
    return sum(at <= seconds for at in seen.received.values()) / seconds


def figures(seen: PostTimes, kills: Sequence[KillRecord], seconds: float, rate: float) -> Figures:
    """Compute the figures of one setup. `seconds`: how long authors posted. `rate`: posts/s of a run at full speed."""
    calm = [number for number, at in seen.typed.items() if at < FAULT_FREE_SECONDS - _BEFORE_SECONDS]
    acknowledged = [seen.acknowledged[n] - seen.typed[n] for n in calm if n in seen.acknowledged]
    return Figures(
        name=seen.setup.name,
        posts_per_second=rate,
        acknowledged=_ms(acknowledged) if acknowledged else None,
        delivered=_ms([seen.received[n] - seen.typed[n] for n in calm if n in seen.received]),
        silences=tuple(
            _silences(seen, target, _spans(target, kills, seconds))
            for target in dict.fromkeys(kill.target for kill in kills)
        ),
    )


def _spans(target: str, kills: Sequence[KillRecord], seconds: float) -> list[tuple[float, float]]:
    """Return a span for each kill of this target, from just before it until just before the next kill."""
    ends = [*(kill.at for kill in kills[1:]), seconds + _BEFORE_SECONDS]
    return [
        (kill.at - _BEFORE_SECONDS, end - _BEFORE_SECONDS)
        for kill, end in zip(kills, ends, strict=True)
        if kill.target == target
    ]


def _silences(seen: PostTimes, target: str, spans: Sequence[tuple[float, float]]) -> Silences:
    arrivals = sorted(round(at * 1e9) for at in seen.received.values())
    longest = [longest_ns(arrivals, round(begin * 1e9), round(end * 1e9)) / 1e9 for begin, end in spans]
    lost = [
        number
        for number, at in seen.typed.items()
        if number not in seen.received and any(begin <= at < end for begin, end in spans)
    ]
    return Silences(target, _ms(longest), len(lost))


def _ms(seconds: Sequence[float]) -> Summary:
    return summarise([one * 1000 for one in seconds])
