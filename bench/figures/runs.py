"""Turns the report.json of chaos runs into blocks. chaos/report/__init__.py describes its fields."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any, TypeAlias

import msgspec

from bench.figures.pages import CHAOS, FIGURES, README, Block
from bench.figures.results import Result
from bench.tables import of_report, paragraphs, table
from chaos.errors import CannotRun
from chaos.measures.recovery import Outcome
from chaos.measures.waits import Client
from chaos.records.kinds import kind_of
from chaos.records.plan import LASTS
from chaos.report import build
from chaos.report.rows import LEADER_KILLS, NO_FAULT, Row
from chaos.report.tables import PROBED, Cell, downtimes, faults_of, longest_waits

_Report: TypeAlias = Mapping[str, Any]

_EXAMPLE = Path("docs/chaos-report.html")
_PICTURE_PIXELS = "1120,800"
_PICTURE_SECONDS = 120.0
MIN_FAULT_SECONDS = 15.0


def hour(result: Result) -> Iterator[Block]:
    """Show the kills of a run. Raises CannotRun if it has other faults, or no kill of the leader."""
    run = result.content
    rows = _rows(run)
    if LEADER_KILLS not in rows or any(fault["kind"] != "kill" for fault in run["faults"]):
        raise CannotRun("this run must have only kills, some of the leader; repeat it with `make chaos-hour`")
    kills = f"{len(run['faults'])} kills in {run['seconds'] / 60:.0f} minutes"
    text = paragraphs(result.stamp.heading, f"The run had {kills}. {_outcome(run)}", of_report(downtimes(rows)))
    yield Block(FIGURES, "hour", text)
    main_rows = (
        ("posts lost or duplicated", f"{run['lost'] + run['duplicated']} of {run['acknowledged']:,}"),
        ("writers' median downtime, leader killed", f"{rows[LEADER_KILLS].downtime_ms[Client.WRITES].median:,} ms"),
        ("writers' median downtime, no fault", f"{rows[NO_FAULT].downtime_ms[Client.WRITES].median:,} ms"),
    )
    yield Block(README, "hour", table((kills, "result"), main_rows, numeric=True))


def faults(result: Result) -> Iterator[Block]:
    """Show all faults but the kills, which belong to `hour`. Raises CannotRun if they were too few or too short."""
    run = result.content
    rows = _rows(run)
    if not (others := {name: row for name, row in faults_of(rows).items() if not row.downtime_ms}):
        raise CannotRun("this run has only kills; pass it as --hour, or repeat it with --faults all:leader")
    if single := [name for name, row in others.items() if row.times < 2]:
        raise CannotRun(f"{single[0]} has fewer than two samples; repeat the run with --each 3")
    seconds = run["plan"]["window_seconds"] * min(step["lasts"] for step in run["plan"]["steps"])
    if seconds < MIN_FAULT_SECONDS and any(row.recovery for row in others.values()):
        window_seconds = MIN_FAULT_SECONDS / LASTS
        raise CannotRun(
            f"faults of {seconds:g} s are too short; repeat the run with --window-seconds {window_seconds:g}"
        )
    text = paragraphs(
        result.stamp.heading,
        f"Lasting faults were undone after {seconds:g} s. {_outcome(run)}",
        _table_of_faults(others | {NO_FAULT: rows[NO_FAULT]}),
        *(f"Not measured: {sentence}." for sentence in run["left_out"]),
    )
    yield Block(FIGURES, "faults", text)


def _table_of_faults(rows: Mapping[str, Row]) -> str:
    """Return the longest waits, with one column for the recovery of all kinds of clients."""
    waits = longest_waits({name: replace(row, recovery={}) for name, row in rows.items()}, PROBED)
    lines = {_explained(name): (*cells, Cell(_recovered(rows[name]))) for name, cells in waits.lines.items()}
    return of_report(replace(waits, headings=(*waits.headings, "recovered"), lines=lines))


def _explained(row: str) -> str:
    """Return the name of a row, after the first sentence of its fault's description. The leader is implied."""
    description = kind_of(row.partition(" of ")[0]).description
    name = row.removesuffix(" of leader")
    return f"{description.partition('. ')[0].removesuffix('.')} (*{name}*)" if description else row


def _recovered(row: Row) -> str:
    """Return the count of the kind of client that has recovered least often. Empty if the fault does not last."""
    counts = [row.recovery[kind].get(Outcome.RECOVERED, 0) for kind in PROBED if kind in row.recovery]
    return f"{min(counts)} of {row.times}" if counts else ""


def _rows(run: _Report) -> dict[str, Row]:
    """Return the rows of a report. Raises CannotRun for a run without downtimes."""
    if "downtime" not in run:
        raise CannotRun("this report has no key `downtime`; create it again with `sns-chaos report FOLDER`")
    rows = msgspec.convert(run["downtime"], dict[str, Row])
    if NO_FAULT not in rows or not rows[NO_FAULT].downtime_ms:
        raise CannotRun("this run did not measure the downtime; repeat it with this release")
    return rows


def _outcome(run: _Report) -> str:
    return (
        f"Of {run['acknowledged']:,} acknowledged posts, {run['lost']} were lost, {run['duplicated']} duplicated and"
        f" {run['out_of_order']} out of order.\nResult: `{run['verdict']}`."
        f" With `{run['load']}`, {run['idle_cores']:.1f} of {run['cores']} cores stayed idle."
    )


def example(result: Result) -> Iterator[Block]:
    """Create the report of the run again, and copy it to the docs with a picture of its first screen."""
    if warning := result.content.get("warning"):
        raise CannotRun(f"the run of {result.file} has a warning. {warning}")
    build(result.file.parent)
    page = result.file.with_name("report.html")
    _take_picture(page, _EXAMPLE.with_suffix(".png"))
    shutil.copyfile(page, _EXAMPLE)
    picture = "![A report: the verdict, a table of downtimes, and a chart of the run](chaos-report.png)"
    origin = f"Version {result.stamp.version} made this report with `{result.stamp.command}`."
    yield Block(CHAOS, "example", paragraphs(picture, origin))


def _take_picture(page: Path, picture: Path) -> None:
    if not (chromium := shutil.which("chromium")):
        raise CannotRun(f"cannot make {picture} without chromium; install it with `make setup-test`")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as profile:
        taken = Path(profile, picture.name)
        options = ["--headless=new", "--hide-scrollbars", f"--window-size={_PICTURE_PIXELS}", f"--screenshot={taken}"]
        options += [f"--user-data-dir={profile}", *(["--no-sandbox"] if os.getuid() == 0 else [])]  # root has none
        try:
            command = (chromium, *options, page.resolve().as_uri())
            subprocess.run(command, capture_output=True, check=True, timeout=_PICTURE_SECONDS)
        except subprocess.SubprocessError as e:
            raise CannotRun(f"cannot make {picture}: {e}") from e
        shutil.copyfile(taken, picture)
