"""Turns the results of chaos runs into blocks. A row with a bold name also goes into the README."""

import os
import shutil
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from bench.evaluation.page import PAGE, PICTURE
from bench.figures.pages import CHAOS, FIGURES, Block
from bench.figures.results import Result
from bench.results import number
from bench.tables import paragraphs, table
from chaos.cannot_run import CannotRun
from chaos.plan import target_name
from chaos.report import build

_EXAMPLE = Path("docs/chaos-report.html")
_PICTURE_PIXELS = "1120,1290"
_PICTURE_SECONDS = 120.0


def faults(result: Result) -> Iterator[Block]:
    run = result.content
    posts = (
        f"Of {run['acknowledged']:,} acknowledged posts, {run['lost']} were lost, {run['duplicated']} duplicated and"
        f" {run['out_of_order']} out of order."
    )
    yield Block(FIGURES, "faults", paragraphs(str(result.stamp), posts, _downtimes(run)))


def hour(result: Result) -> Iterator[Block]:
    run = result.content
    kills = f"{len(run['faults'])} kills in {run['seconds'] / 60:.0f} minutes"
    longest_ms = max(row["writes"]["max"] for row in run["longest_ms"].values())
    rows = (
        (
            f"**Posts lost or duplicated, with {kills}**",
            f"{run['lost'] + run['duplicated']} of {run['acknowledged']:,}",
        ),
        ("**The slowest post after a kill in that run**", f"{number(longest_ms)} ms"),
    )
    yield Block(FIGURES, "hour", paragraphs(str(result.stamp), table(("measure", "result"), rows), _downtimes(run)))


def _downtimes(run: Mapping[str, Any]) -> str:
    """Return the table of downtimes, between the load and the faults that were left out."""
    if not run.get("sham_ms"):
        raise CannotRun("this run did not measure the downtime; repeat it with this release")
    times = Counter(f"{one['kind']} {one['target']}" for one in run["faults"])
    disconnected = {f"{one['kind']} {one['target']}" for one in run["faults"] if one["course_disconnected"]}
    rows: list[tuple[str, ...]] = []
    for name in sorted(times):
        kind, target = name.split()
        writes, timeline, course = _cells(run["probe_ms"].get(name, {}))
        course = course or ("disconnected" if name in disconnected else "")
        slowest = _cell(run["longest_ms"][name].get("writes"))
        rows.append((f"`{kind}` of {target_name(target)}", str(times[name]), writes, timeline, course, slowest))
    rows.append(("no fault", str(times.total()), *_cells(run["sham_ms"]), _cell(run["control_ms"].get("writes"))))
    if baseline := run["baseline_ms"]:
        rows.append(("baseline: its server is killed", str(baseline["runs"]), _cell(baseline), "", "", ""))
    headings = "ms: median (maximum)", "times", "downtime of writers", "of followers", "of course clients"
    return paragraphs(
        f"The result is `{run['verdict']}`. With `{run['load']}`, {run['idle_cores']:.1f} of {run['cores']} cores"
        " stayed idle.",
        table((*headings, "slowest post"), rows, numeric=True),
        *(f"Not measured: {sentence}." for sentence in run["left_out"]),
    )


def _cells(by_client: Mapping[str, Mapping[str, float]]) -> list[str]:
    return [_cell(by_client.get(client)) for client in ("writes", "timeline", "course")]


def _cell(waits: Mapping[str, float] | None) -> str:
    if not waits:
        return ""
    return f"{waits['p50']:,.0f} ({waits['max']:,.0f})" if waits["runs"] > 1 else f"{waits['p50']:,.0f}"


def _require_quiet(result: Result) -> None:
    if warning := result.content.get("warning"):
        raise CannotRun(f"the run of {result.file} has a warning. {warning}")


def evaluation(result: Result) -> Iterator[Block]:
    """Copy the page that lies beside the report of its kills to the docs."""
    _require_quiet(result)
    for name in (PICTURE, PAGE):
        shutil.copyfile(result.file.with_name(name), FIGURES.with_name(name))
    return iter(())


def example(result: Result) -> Iterator[Block]:
    """Create the report of the run again, and copy it to the docs with a picture of its first screen."""
    _require_quiet(result)
    build(result.file.parent)
    page = result.file.with_name("report.html")
    _take_picture(page, _EXAMPLE.with_suffix(".png"))
    shutil.copyfile(page, _EXAMPLE)
    picture = "![A report: the verdict and the downtime, a time line, and a table of downtimes](chaos-report.png)"
    yield Block(CHAOS, "example", paragraphs(picture, "This run made the example:", str(result.stamp)))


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
