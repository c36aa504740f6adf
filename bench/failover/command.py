"""Deploys two checkouts to a lab each, kills their leaders in turns, and writes build/bench/failover.md."""

import json
import os
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import fmean, median, quantiles

import click

from bench import checkout, scratch
from bench.checkout import Checkout
from bench.tables import paragraphs, table
from chaos.checks.verdict import Word
from chaos.cli import EXIT
from chaos.command import output_option
from chaos.errors import CannotRun
from chaos.traffic.helpers import with_death_signal

_KILLS_PER_TURN = 9
_WINDOW_SECONDS = 8  # as in `make demo`; after much shorter lives of a master, its slave delays the restart
_CLIENTS = {"writes": "writers", "timeline": "followers", "course": "course clients"}
_FIGURES = ("median", "mean", "p90", "maximum")


class _Lab:
    """The lab of one checkout, with that checkout's playbooks, runner and library."""

    def __init__(self, one: Checkout, folder: Path) -> None:
        self.checkout, self._folder = one, folder / one.label
        self._folder.mkdir()
        inherited = {name: value for name, value in os.environ.items() if name != "LAB_STATE"}
        self._environment = inherited | {
            "LAB_PREFIX": f"tinysns-{one.label}",
            "ANSIBLE_INVENTORY": "inventory/lab.yml",
        }
        self.kills = list[Mapping[str, float]]()
        """the downtimes of each kill in ms, by client"""

    @contextmanager
    def deployed(self) -> Iterator[None]:
        click.echo(f"deploying {self.checkout.commit[:8]}; the output is in {self._folder}")
        try:
            self._run("make", "lab", "deploy")
            yield
        finally:
            self._run("lab/hosts", "purge")

    def kill_leaders(self, load: str) -> str:
        """Run one turn with these options for the load, or with the runner's choice. Return the load that it had."""
        plan = f"--faults kill:available --windows {_KILLS_PER_TURN} --window-seconds {_WINDOW_SECONDS} {load}"
        runner = ("lab/hosts", "exec", ".venv/bin/sns-chaos", "run", "--output", str(self._folder))
        self._run(*runner, *plan.split(), also_good=EXIT[Word.NO_VERDICT])
        report = json.loads((self._folder / "latest/report.json").read_text())
        kills = [fault["probe_ms"] for fault in report["faults"] if "writes" in fault["probe_ms"]]
        click.echo(f"{self.checkout.commit[:8]}: " + ", ".join(f"{kill['writes']:.0f}" for kill in kills) + " ms")
        self.kills += kills
        return str(report["load"])

    def _run(self, *command: str, also_good: int = 0) -> None:
        path = self._folder / "output.log"
        with path.open("a") as log:
            process = subprocess.Popen(
                with_death_signal("TERM", *command),
                cwd=self.checkout.root,
                env=self._environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        try:
            status = process.wait()
        finally:  # after Ctrl-C, the command must end before its lab is removed
            process.terminate()
            process.wait()
        if status not in (0, also_good):
            raise CannotRun(f"`{' '.join(command[:3])}` ended with exit status {status}; see {path}")


@click.command()
@click.option("--against", metavar="COMMIT", required=True, help="Compare with this commit, from 0.4.0 on.")
@click.option(
    "--turns", type=click.IntRange(1), default=3, show_default=True, help="Run this many rounds of nine kills."
)
@output_option("build/bench", "Keep the table and the chaos reports in this directory.", file_okay=False)
def command(against: str, turns: int, output: Path) -> None:
    """Measure leader failover under the load of `make demo`, alternating with another commit.

    Run it as root on an idle machine. It builds two labs and removes them afterwards. To skip the build, set LAB_BASE.
    """
    checkouts = checkout.ours(), checkout.against(against, click.echo)
    folder, load = output.resolve() / "failover", ""
    scratch.start_empty(folder)
    ours, theirs = labs = [_Lab(one, folder) for one in checkouts]
    with ExitStack() as stack:
        for lab in labs:
            stack.enter_context(lab.deployed())
        os.sync()  # otherwise, the first turn shares the disk with the files of both deploys
        for lab in labs * turns:
            load = lab.kill_leaders(load)
    commits = f"Ours is {ours.checkout.commit}, theirs is {theirs.checkout.commit}. The load is `{load}`."
    text = paragraphs(commits, comparison(ours.kills, theirs.kills))
    (output / "failover.md").write_text(f"{text}\n")
    click.echo(f"\n{text}\n\nwritten: {output / 'failover.md'}")


def comparison(ours: Sequence[Mapping[str, float]], theirs: Sequence[Mapping[str, float]]) -> str:
    """Return a table of the downtimes. Kills can fall into a quick and a slow group, which a median alone hides."""
    rows = []
    for client, name in _CLIENTS.items():
        sides = [[kill[client] for kill in kills if client in kill] for kills in (ours, theirs)]
        if min(map(len, sides)) < 2:
            raise CannotRun(f"too few kills have a downtime of {name}; see the chaos reports")
        cells = (f"{a:.1f} / {b:.1f} = {a / b:.2f}" for a, b in zip(*map(_figures, sides), strict=True))
        rows.append((name, " / ".join(str(len(side)) for side in sides), *cells))
    return table(("ms: ours / theirs", "kills", *_FIGURES), rows, numeric=True)


def _figures(values: Sequence[float]) -> tuple[float, ...]:
    return median(values), fmean(values), quantiles(values, n=10, method="inclusive")[-1], max(values)
