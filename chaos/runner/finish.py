"""Ends a run: stops the clients, reads everything again from each master, and looks at all processes once more."""

import contextlib
from collections.abc import Callable

from chaos.hosts.inventory import Inventory
from chaos.hosts.status import digests, look
from chaos.records.record import RunRecorder
from chaos.runner.observer import Observer
from chaos.traffic.processes import Traffic
from chaos.waiting import NotYet, complete, retry
from tinysns.operators.status import Digest

_WAIT_SECONDS = 60.0  # until the masters are at one log index, and until all processes answer


def finish(
    inventory: Inventory,
    traffic: Traffic,
    recorder: RunRecorder,
    observer: Observer,
    on_progress: Callable[[str], None],
) -> None:
    on_progress("stopping the clients")
    problems = traffic.finish()
    for host in inventory.masters:
        on_progress(f"reading the whole timeline from {host.name}")
        if problem := traffic.reread(host.name, host.master):
            problems.append(problem)
        else:
            recorder.write("reread", host=host.name)
    problems += traffic.reread_mixers(inventory.masters[-1].master)
    _compare_states(inventory, recorder)
    _look_last(inventory, observer)
    for problem in problems:
        recorder.write("problem", sentence=problem)
    recorder.write("finished")


def _compare_states(inventory: Inventory, recorder: RunRecorder) -> None:
    """Record a checksum of each master's state, if possible at the same log index."""
    found: dict[str, Digest] = {}

    def attempt() -> None:
        found.update(complete(digests(inventory)))
        if len({one.applied_index for one in found.values()}) != 1:
            raise NotYet("the masters are at different log indexes")

    with contextlib.suppress(NotYet):  # the verdict reports it
        retry(attempt, _WAIT_SECONDS)
    for host, one in found.items():
        recorder.write("digest", host=host, applied_index=one.applied_index, sha256=one.sha256)


def _look_last(inventory: Inventory, observer: Observer) -> None:
    def attempt() -> None:
        observer.see(look(inventory))
        if observer.silent:
            raise NotYet("a process does not answer")

    with contextlib.suppress(NotYet):  # the observer records it
        retry(attempt, _WAIT_SECONDS)
    observer.finish()
