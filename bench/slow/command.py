"""Runs the chosen cases, prints their tables, and writes build/bench/slow.md."""

import json
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

import click

from bench import checkout, scratch
from bench.checkout import ROOT, Checkout
from bench.slow.cases import CASES
from bench.slow.faults import ISOLATING
from bench.slow.waits import Row
from bench.tables import paragraphs, table
from chaos.command import output_option
from chaos.errors import CannotRun
from chaos.measures.recovery import FACTOR, MARGIN_MS, MIN_SECONDS
from chaos.traffic.helpers import with_death_signal

_GROUPS = {name: name.partition("-")[0] for name in CASES}
_SPARE_SECONDS = 300  # for a case, beside its fault
_LEGEND = f"""\
- ms: typical latency before the fault / in its last third / the longest wait. Typical latency is a median over time.
- recovered: typical latency in the last third is at most {FACTOR:g} times that before the fault, plus {MARGIN_MS:g} ms,
  as in the chaos report. The seconds give the earliest time from which typical latency stays within this limit.
- under 100 ms: like recovered, but the limit is at least 100 ms. Other work on the machine disturbs this less.
- refusals: how often a master stopped serving. named: when `sns status` first had a problem with the host's name.
- The status is polled twice a second. Seconds count from when the fault reaches full strength."""


@click.command(epilog="\b\nCases:\n" + "\n".join(f"  {name:18}{case.text}" for name, case in CASES.items()))
@click.option(
    "--only",
    multiple=True,
    type=click.Choice([*dict.fromkeys(_GROUPS.values()), *CASES]),
    metavar="CASE",
    help="Run only this case, or all with this prefix. Repeatable.",
)
@click.option(
    "--seconds",
    type=click.FloatRange(1),
    default=30,
    show_default=True,
    help=f"Set each fault's duration, in seconds. Detecting recovery needs at least {MIN_SECONDS:g}.",
)
@click.option("--against", metavar="COMMIT", help="Also measure the servers and library of this commit, from 0.4.0 on.")
@output_option("build/bench", "Keep the tables and the clusters' logs in this directory.", file_okay=False)
def command(only: Sequence[str], seconds: float, against: str | None, output: Path) -> None:
    """Measure client latency under slow masters, slow networks and lasting faults, with four voters on 127.0.0.1.

    Exit status: 4 a case could not start or finish.
    """
    names = [name for name in CASES if not only or name in only or _GROUPS[name] in only]
    if missing := {program for name in names for program in CASES[name].programs if not shutil.which(program)}:
        raise CannotRun(f"not on the PATH: {', '.join(sorted(missing))}; install them, or choose cases with --only")
    checkouts = [checkout.ours(), *([checkout.against(against, click.echo)] if against else [])]
    folder = output.resolve() / "slow"
    scratch.start_empty(folder)
    tables: dict[tuple[str, ...], list[list[str]]] = {}
    for name in names:
        for one in checkouts[:1] if _GROUPS[name] == "etcd" else checkouts:
            row = _run(name, one, folder / f"{name}-{one.label}", seconds)
            title = name if one.label == "ours" else f"{name} ({one.commit[:8]})"
            click.echo(f"{title}: " + "; ".join(f"{heading}: {cell}" for heading, cell in row.items()))
            tables.setdefault(tuple(row), []).append([title, *row.values()])
    texts = (table(("case", *headings), rows, numeric=True) for headings, rows in tables.items())
    text = paragraphs(f"Commit {checkouts[0].commit}. Each fault lasts {seconds:g} s.", *texts, _LEGEND)
    (output / "slow.md").write_text(f"{text}\n")
    click.echo(f"\n{text}\n\nwritten: {output / 'slow.md'}")
    if failed := tables.get(("error",)):
        raise CannotRun(f"no result for {', '.join(row[0] for row in failed)}; see the logs in {folder}")


def _run(name: str, one: Checkout, folder: Path, seconds: float) -> Row:
    """Run a case. Its failure is a row, so that the other cases still run."""
    folder.mkdir()
    isolating = ISOLATING if "nft" in CASES[name].programs else ()
    case = with_death_signal("KILL", str(one.python), "-m", "bench.slow.cases", name, str(folder), str(seconds))
    log = folder / "clients.log"
    try:
        with log.open("w") as errors:
            printed = subprocess.check_output(
                (*isolating, *case), cwd=ROOT, stderr=errors, timeout=seconds + _SPARE_SECONDS
            )
    except subprocess.TimeoutExpired as e:
        return {"error": f"no end within {e.timeout:.0f} s"}
    except subprocess.CalledProcessError:
        return {"error": log.read_text().strip("\n +-").rpartition("\n")[2].strip(" |")}
    for data in (*folder.glob("h?/data"), *folder.glob("n?")):
        shutil.rmtree(data)
    return dict(json.loads(printed))
