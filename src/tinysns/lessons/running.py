"""Run a lesson twice, each time on a new cluster of its own, and report what happens line by line."""

import asyncio
import re
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

import uvloop

from tinysns.client import SnsError
from tinysns.lessons.broken import source_of
from tinysns.lessons.catalog import LESSONS, Lesson
from tinysns.lessons.lines import Kind, Line
from tinysns.lessons.scene import LEADER, STANDBYS, Scene
from tinysns.local.local_cluster import LocalCluster
from tinysns.runtime.errors import CannotStart

_BY_CHANCE = re.compile("|".join((*STANDBYS, r"term \d+")))  # either standby can win, in any term
_PART_SECONDS = 300  # it takes about five on an idle machine
# With the usual timeouts, a busy machine could replace the leader before the lesson does. A leader that is cut off
# would also step down before a call reaches it.
_SETTINGS = {
    "master": {"consensus": {"election_ms": 1500, "disk_stall_ms": 60_000}},
    f"{LEADER}/master": {"consensus": {"election_ms": 120_000, "disk_stall_ms": 60_000}},
}


def run(name: str, show: Callable[[Line], object]) -> None:
    """Run the lesson with this name. Its last line is of the kind WHY or FAILED."""
    uvloop.run(_run(name, _Comparison(show).show))


async def _run(name: str, show: Callable[[Line], object]) -> None:
    lesson = LESSONS[name]
    try:
        is_wrong_without = await _run_part("Without the rule", lesson, ("tinysns.lessons.broken", name), show)
        is_wrong_with = await _run_part("With the rule", lesson, ("tinysns.master",), show)
    except BrokenPipeError:  # the receiver of the lines has left
        raise
    except (CannotStart, SnsError, OSError) as e:  # including TimeoutError
        show(Line(Kind.FAILED, f"the lesson cannot go on: {str(e) or 'a step takes too long; run it again'}"))
        return
    if is_wrong_without and not is_wrong_with:
        show(Line(Kind.CODE, source_of(name)))
        show(Line(Kind.WHY, lesson.why))
    else:
        show(Line(Kind.FAILED, "this result is unexpected, please report it with the steps above"))


async def _run_part(heading: str, lesson: Lesson, master: tuple[str, ...], show: Callable[[Line], object]) -> bool:
    """Return whether the checker has a finding. `master`: its module and arguments."""
    show(Line(Kind.PART, heading))
    with _cluster(master) as cluster:
        async with asyncio.timeout(_PART_SECONDS), AsyncExitStack() as stack:
            scene = Scene(cluster, stack, show)
            await scene.begin()
            await lesson.steps(scene)
    findings = [*scene.findings()]
    for finding in findings:
        show(Line(Kind.WRONG, f"The checker finds {finding}."))
    if not findings:
        show(Line(Kind.RIGHT, "The checker finds nothing wrong: bob has each acknowledged post once, and in order."))
    return bool(findings)


class _Comparison:
    """Passes the lines of both runs on, and marks the first step in which they differ."""

    def __init__(self, show: Callable[[Line], object]) -> None:
        self._show = show
        self._runs: list[list[str]] = []

    def show(self, line: Line) -> None:
        if line.kind is Kind.PART:
            self._runs.append([])
        elif line.kind is Kind.STEP:
            first, this = self._runs[0], self._runs[-1]
            was_equal = this == first[: len(this)]
            this.append(_BY_CHANCE.sub("", line.text))
            line = replace(line, is_first_difference=was_equal and this != first[: len(this)])
        self._show(line)


@contextmanager
def _cluster(master: tuple[str, ...]) -> Iterator[LocalCluster]:
    folder = Path(tempfile.mkdtemp(prefix="tinysns-lesson-"))
    try:
        hosts = 1 + len(STANDBYS)
        with LocalCluster(folder, hosts, settings=_SETTINGS, run_master=("-m", *master), can_be_cut=True) as cluster:
            cluster.delete_at_end(folder)
            try:
                cluster.start()
                yield cluster
            finally:
                for name in cluster.names:  # an orderly end would wait for the hosts that are gone
                    cluster.kill_host(name)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
