"""Writes the folder of a run with a probe, against a simulated service whose stalls are known."""

import heapq
import json
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

from chaos.records.history import text_of
from chaos.records.plan import Plan, Step
from tests.chaos.factories import MS, RUN, S

WINDOW_NS = 5 * S
SHAM_NS, SIGNAL_NS, HEALTHY_NS = 2500 * MS, 3 * S, 4500 * MS  # in each window
POST_NS = 3 * MS  # until the acknowledgement; followers have a post 1 ms later
_FILES = ("probe-1", "writer-1", "course-1", "course-2", "follower-1", "reread-h1")


def simulate(
    folder: Path,
    targets: Sequence[str] = ("leader",),
    stalls: Sequence[tuple[int, int]] = ((SIGNAL_NS, 50 * MS),),
    idle_cores: float = 1.0,
    load: str = "--writers 1 --followers 1 --every-ms 20",
    kind: str = "kill",
) -> None:
    """Inject one fault in each window. `stalls`: when the service stops in each window, and for how long."""
    (folder / "history").mkdir(parents=True)
    plan = Plan(1, WINDOW_NS / S, tuple(Step(kind, target, 0.6, 0.0) for target in targets))
    (folder / "plan.json").write_text(plan.to_json())
    end_ns = len(targets) * WINDOW_NS
    with ExitStack() as stack:
        files = {name: stack.enter_context((folder / f"history/{name}.jsonl").open("w")) for name in _FILES}
        files["run"] = stack.enter_context((folder / "run.jsonl").open("w"))

        def write(file: str, at_ns: int, event: str, /, **fields: object) -> None:
            files[file].write(json.dumps({"t": at_ns, "e": event, **fields}) + "\n")

        for name in _FILES[:2]:
            write(name, 1, "writer", run=RUN, author=name)
        for name, followed in (("course-1", "probe-1"), ("course-2", "course-1")):
            write(name, 1, "course", run=RUN, author=name, family="csce438")
            write(name, 1, "reads", author=followed)
            write(name, 1, "follow", author=followed)
            write(name, 1, "enter", door="h1:3010")
        write("reread-h1", 1, "reread")
        lasts = {}
        authors = (_posts(name, end_ns, stalls) for name in _FILES[:4])
        for position, (done_ns, sent_ns, author, n) in enumerate(heapq.merge(*authors), 1):
            if author.startswith("course"):
                write(author, sent_ns, "typed", n=n)
            else:
                write(author, sent_ns, "invoke", n=n)
                write(author, done_ns, "ok", n=n, p=position << 16)
            for receiver in ("follower-1", "reread-h1"):
                write(receiver, done_ns + MS, "got", p=position << 16, a=author, x=text_of(RUN, author, n))
            if follower := {"probe-1": "course-1", "course-1": "course-2"}.get(author):
                write(follower, done_ns + MS, "got", n=n)
                lasts[follower] = n
        for name, n in lasts.items():
            write(name, end_ns + S, "until", n=n)
        for name in _FILES:
            write(name, end_ns + S, "end", problem="")

        write("run", 1, "started", run=RUN, started="2026-01-01T00:00:00+00:00", masters="h1", command="sns-chaos run")
        write("run", 1, "traffic")
        for n, target in enumerate(targets):
            at_ns = n * WINDOW_NS
            times = {"sham_ns": SHAM_NS, "asked_ns": SIGNAL_NS - 60 * MS, "signal_ns": SIGNAL_NS}
            times |= {"done_ns": SIGNAL_NS + 100 * MS, "recovered_ns": HEALTHY_NS}
            fault = {"window": n + 1, "kind": kind, "target": target, "host": "h1"}
            write("run", at_ns + 1, "window", number=n + 1)
            write("run", at_ns + HEALTHY_NS, "fault", **fault, **{key: at_ns + ns for key, ns in times.items()})
            write("run", at_ns + WINDOW_NS, "window over", number=n + 1)
        write("run", end_ns, "floor", downtime_ms=7.0)
        write("run", end_ns, "traffic over", load=load, cores=2, idle_cores=idle_cores)
        write("run", end_ns, "reread", host="h1")
        write("run", end_ns, "digest", host="h1", applied_index=9, sha256="abc")
        write("run", end_ns, "watched", processes=3)
        write("run", end_ns, "finished")


def _posts(author: str, end_ns: int, stalls: Sequence[tuple[int, int]]) -> Iterator[tuple[int, int, str, int]]:
    """Yield the posts of an author: when each was acknowledged and sent, the author, and its number."""
    sent_ns, number = 7 * MS, 1
    while sent_ns < end_ns:
        done_ns = sent_ns + POST_NS
        for begin_ns, length_ns in stalls:
            if 0 <= (stalled_ns := done_ns % WINDOW_NS - begin_ns) < length_ns:
                done_ns += length_ns - stalled_ns
        yield done_ns, sent_ns, author, number
        is_quick = SHAM_NS - 200 * MS < done_ns % WINDOW_NS < SIGNAL_NS + 200 * MS
        pause_ms = (1 if is_quick else 100) if author == "probe-1" else 17
        sent_ns, number = done_ns + pause_ms * MS, number + 1
