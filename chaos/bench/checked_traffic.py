"""Runs authors and followers for a benchmark, and checks their histories afterwards."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from chaos.bench.bench_context import BenchContext, Lost
from chaos.cannot_run import CannotRun
from chaos.checks.delivery import Delivered, check_delivery
from chaos.history import ReaderHistory, Recorder, Write, WriterHistory, read_all, read_writer
from chaos.traffic.processes import Load, Traffic
from chaos.traffic.reread import reread
from chaos.traffic.writer import Pace


@dataclass(slots=True)
class BenchTraffic:
    """The traffic of one benchmark. The histories are set when it has ended."""

    name: str
    folder: Path
    traffic: Traffic
    writers: tuple[WriterHistory, ...] = ()
    readers: tuple[ReaderHistory, ...] = ()

    @property
    def pids(self) -> dict[str, int]:
        return self.traffic.pids()

    @property
    def acknowledged(self) -> list[Write]:
        """The acknowledged posts of all writers."""
        return [write for writer in self.writers for write in writer.acknowledged]

    @property
    def followers(self) -> list[ReaderHistory]:
        return [reader for reader in self.readers if reader.live]

    @property
    def follower(self) -> ReaderHistory:
        """The first follower."""
        return self.followers[0]


@contextlib.contextmanager
def single_author(
    session: BenchContext, kind: str, every_ms: float, followed_on: str, routers: Sequence[str] = ()
) -> Iterator[BenchTraffic]:
    """Run one author, and one follower that reads from the master `followed_on`. Raises Lost, CannotRun.

    `routers`: see `posting`.
    """
    with posting(session, kind, Load(writers=1, followers=1, pace=Pace(every_ms)), (followed_on,), routers) as run:
        yield run


@contextlib.contextmanager
def posting(
    session: BenchContext, kind: str, load: Load, followed_on: Sequence[str], routers: Sequence[str] = ()
) -> Iterator[BenchTraffic]:
    """Let authors post until the `with` block ends, then read the timeline from every master. Raises Lost, CannotRun.

    `followed_on`: the masters that followers read from, in turn. `routers`: the routers that clients ask, by default
    those of the cluster.
    """
    name, folder = session.new_run(kind)
    inventory = session.cluster.inventory
    with Traffic(folder, name, routers or inventory.router_addresses, load, followed_on) as traffic:
        traffic.prepare()
        traffic.start()
        run = BenchTraffic(name, folder, traffic)
        yield run
        problems = traffic.stop_writers()
        histories = [read_writer(folder / f"history/writer-{n}.jsonl") for n in range(1, load.writers + 1)]
        posted = [write for history in histories for write in history.acknowledged]
        problems += traffic.stop_followers(max((write.position for write in posted), default=0))
    if problems:
        raise CannotRun(f"{name}: {'; '.join(problems)}; see {folder}")
    for host in inventory.masters:
        recorder = Recorder(folder / f"history/reread-{host.name}.jsonl")
        if problem := reread(inventory.router_addresses, traffic.users[0], host.master, recorder):
            raise CannotRun(f"{name}: the master of {host.name} could not be read: {problem}")
    run.writers, run.readers = read_all(folder)
    check(name, check_delivery(run.writers, run.readers), folder)
    session.posts += len(posted)


def check(name: str, found: Delivered, folder: Path) -> None:
    """Raise Lost if an acknowledged post is missing, duplicated or misplaced, and CannotRun if there is none."""
    for what, findings in found.wrong.items():
        first = findings[0]
        raise Lost(f"{name}: {len(findings)} posts {what}, e.g. {first.text}: {first.sentence}; see {folder}")
    if not found.acknowledged:
        raise CannotRun(f"{name}: not one post was acknowledged; see {folder}")
