"""Ends a run: stops the clients, reads everything again from each master, and looks at all processes once more."""

import contextlib
from collections.abc import Callable, Container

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

    def is_aside(host: str) -> bool:
        return host in observer.see(look(inventory)).aside

    for host in (one for one in inventory.masters if not is_aside(one.name)):
        on_progress(f"reading the whole timeline from {host.name}")
        if not (problem := traffic.reread(host.name, host.master)):
            recorder.write("reread", host=host.name)
        elif is_aside(host.name):  # it has stepped aside during the read, and rightly refuses clients
            traffic.history(f"reread-{host.name}").unlink(missing_ok=True)
        else:
            problems.append(problem)
    _compare_states(inventory, recorder, observer.slow_hosts)
    _look_last(inventory, observer)
    for problem in problems:
        recorder.write("problem", sentence=problem)
    recorder.write("finished")


def _compare_states(inventory: Inventory, recorder: RunRecorder, slow_hosts: Container[str]) -> None:
    """Record a checksum of each master's state, if possible at the same log index. Leave out a slow one that lags."""
    found: dict[str, Digest] = {}

    def attempt() -> None:
        # Masters pace their digests, so a second one is worth its wait only once they have caught up.
        if not found or len({one.applied_index for one in look(inventory).masters if not one.unreachable}) == 1:
            found.update(complete(digests(inventory)))
        if len({one.applied_index for one in found.values()}) != 1:
            raise NotYet("the masters are at different log indexes")

    with contextlib.suppress(NotYet):  # the verdict reports it
        retry(attempt, _WAIT_SECONDS)
    newest = max((one.applied_index for one in found.values()), default=0)
    for host, one in found.items():
        if host not in slow_hosts or one.applied_index == newest:
            recorder.write("digest", host=host, applied_index=one.applied_index, sha256=one.sha256)


def _look_last(inventory: Inventory, observer: Observer) -> None:
    def attempt() -> None:
        observer.see(look(inventory))
        if observer.silent:
            raise NotYet("a process does not answer")

    with contextlib.suppress(NotYet):  # the observer records it
        retry(attempt, _WAIT_SECONDS)
    observer.finish()
