"""Runs authors and followers for a benchmark, and checks their histories afterwards."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

from bench.cluster.context import BenchContext, unique_name
from bench.results import Lost
from chaos.checks.delivery import Delivered, check_delivery
from chaos.errors import CannotRun
from chaos.records.history import (
    Histories,
    read_histories,
)
from chaos.records.load import Load, Pace
from chaos.traffic.processes import Traffic


class BenchTraffic(Traffic):
    seen: Histories  # set when the traffic has ended


def one_author(every_ms: float) -> Load:
    return Load(writers=1, followers=1, pace=Pace(every_ms))


@contextlib.contextmanager
def posting(session: BenchContext, kind: str, load: Load) -> Iterator[BenchTraffic]:
    """Let authors post until the `with` block ends, then read the timeline from every master. Raises Lost, CannotRun.

    Followers read from a standby.
    """
    name, inventory = unique_name(kind), session.cluster.inventory
    folder, followed_on = session.histories / name, (session.cluster.standby().address,)
    with BenchTraffic(folder, name, inventory.router_addresses, load, followed_on) as traffic:
        traffic.prepare()
        traffic.start()
        yield traffic
        problems = traffic.finish()
    problems = problems or [found for host in inventory.masters if (found := traffic.reread(host.name, host.master))]
    if problems:
        raise CannotRun(f"{name}: {'; '.join(problems)}; see {folder}")
    traffic.seen = seen = read_histories(folder)
    check(name, check_delivery(seen.writers, seen.receivers), folder)


def check(name: str, found: Delivered, folder: Path) -> None:
    """Raise Lost if an acknowledged post is missing, duplicated or misplaced, and CannotRun if there is none."""
    for what, findings in found.wrong.items():
        first = findings[0]
        raise Lost(f"{name}: {len(findings)} posts {what}, e.g. {first.text}: {first.sentence}; see {folder}")
    if not found.acknowledged:
        raise CannotRun(f"{name}: not one post was acknowledged; see {folder}")
