"""The first lines of a report, on page and console. Each is true of the whole run, or names its fault."""

import math
from collections.abc import Mapping

from chaos.checks.costs import CheckedFault
from chaos.checks.percentiles import Summary
from chaos.checks.verdict import Word
from chaos.checks.waits import Client
from chaos.report.contents import LEADER_KILLS, Downtime, Run, duration

_CALLS = {
    Client.WRITES: "single post",
    Client.COURSE: "delivery to a course client",
    Client.TIMELINE: "delivery to a follower",
    Client.READS: "list call",
    Client.ARRIVALS: "login",
}
# Keys of `Run.downtimes`. These faults kill the leader as well, but their downtime is not that of one kill.
_OTHER_LEADER_KILLS = ("kill-again available", "minority available", "power available", "blackout available")
_LOCAL = "The hosts were processes on one machine: Ansible and SSH were not used."


def summary(run: Run) -> list[str]:
    """Return whether the guarantees held, what faults cost, the same without a fault, elections and longest wait."""
    place = [_LOCAL] if run.record.local else []
    if not run.verdict.faults:
        return [_result(run), "No fault was injected.", *place]
    return [_result(run), _faults(run), _shams(run), _elections(run), _longest(run), *place]


def _result(run: Run) -> str:
    faults = "one fault" if len(run.verdict.faults) == 1 else f"{len(run.verdict.faults)} faults"
    match run.verdict.word:
        case Word.PASS:
            return f"Passed: {faults}, and no acknowledged post was lost."
        case Word.FAIL:
            return "Failed: the service broke a guarantee."
        case Word.TOO_SLOW:
            return "Too slow: no acknowledged post was lost, but clients waited longer than the budget allows."
        case Word.NO_VERDICT:
            return "No verdict: this run collected too little data."


def _faults(run: Run) -> str:
    others = " and ".join(row.name for key, row in run.downtimes.items() if key in _OTHER_LEADER_KILLS)
    if kills := run.downtimes.get(LEADER_KILLS):
        without = f", not counting {others}" if others else ""
        return f"The leader was killed {_times(kills.times)}{without}.{_cost(run, kills)}"
    killed = f"The leader was killed only by {others}." if others else "The run did not kill the leader."
    if not run.seen.probes:
        return killed
    row = max(run.downtimes.values(), key=_severity)
    return f"{killed} The worst fault was {row.name}, {_times(row.times)}.{_cost(run, row)}"


def _severity(row: Downtime) -> float:
    """Return the median downtime of writers, which is infinite if they did not continue after a fault."""
    writes = row.downtime.get(Client.WRITES)
    return writes.p50 if writes and writes.runs == row.times else math.inf


def _cost(run: Run, row: Downtime) -> str:
    if not run.seen.probes:
        return ""
    if not (writes := row.downtime.get(Client.WRITES)):
        return " Writers never continued."
    never = f" Writers never continued after {row.times - writes.runs} of these." if writes.runs < row.times else ""
    disconnected = f" Course clients were disconnected {_times(row.disconnects)}." if row.disconnects else ""
    return f" Writers waited {_waits(row.downtime)}.{never}{disconnected}"


def _shams(run: Run) -> str:
    if Client.WRITES not in run.sham:
        return "This run did not measure the downtime. It shows only the longest waits."
    return f"Without a fault, writers waited {_waits(run.sham)}."


def _waits(found: Mapping[Client, Summary]) -> str:
    course = found.get(Client.COURSE)
    return _median(found[Client.WRITES]) + (f", and course clients {_median(course)}" if course else "")


def _median(waits: Summary) -> str:
    return duration(waits.p50) + (f" (median; at most {duration(waits.max)})" if waits.runs > 1 else "")


def _elections(run: Run) -> str:
    count = len(run.elections)
    outside = count - sum(len(run.elections_after(checked)) for checked in run.verdict.faults)
    sentence = {0: "No election took place", 1: "One election took place"}.get(count, f"{count} elections took place")
    return sentence + (f", {outside} of them without a fault." if outside else ".")


def _longest(run: Run) -> str:
    """Name the longest wait of the writers, and that of another kind of client if it is longer."""
    waits = [(ms, client, checked) for checked in run.verdict.faults for client, ms in checked.longest_ms.items()]
    if not waits:
        return "No client was measured."
    longest = max(waits, key=lambda wait: wait[0])
    of_writers = max((wait for wait in waits if wait[1] is Client.WRITES), key=lambda wait: wait[0], default=longest)
    is_healthy = all(checked.fault.recovered_ns for checked in run.verdict.faults)
    sentence = f"Until {'the cluster was healthy again' if is_healthy else 'the run ended'}, {_wait(run, *of_writers)}"
    if longest[0] > of_writers[0]:
        other = _wait(run, *longest)
        sentence += f" {other[0].upper()}{other[1:]}"
    return sentence + _disconnects(run)


def _disconnects(run: Run) -> str:
    """Name the faults that have no wait of course clients, because they ended their timelines."""
    rows = [row for row in run.downtimes.values() if row.disconnects]
    names = ", ".join(row.name for row in rows)
    return f" Course clients were disconnected {_times(sum(r.disconnects for r in rows))} ({names})." if rows else ""


def _wait(run: Run, ms: float, client: Client, checked: CheckedFault) -> str:
    control = f"; {duration(run.control[client].max)} without a fault" if client in run.control else ""
    return f"the slowest {_CALLS[client]} took {duration(ms)} ({checked.fault.label} on {checked.fault.host}{control})."


def _times(count: int) -> str:
    return "once" if count == 1 else f"{count} times"
