"""Turns the report.json of chaos runs into blocks. chaos/report/__init__.py describes its fields."""

import json
import os
import shutil
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, TypeAlias

from bench.evaluation.page import MEASURES
from bench.figures.pages import CHAOS, FIGURES, README, Block
from bench.figures.results import Result
from bench.results import Results, number
from bench.tables import paragraphs, table
from chaos.cannot_run import CannotRun
from chaos.plan import fault_name, kind_name, target_name
from chaos.report import build

_Report: TypeAlias = Mapping[str, Any]
_Waits: TypeAlias = Mapping[str, float]  # `runs`, `p50` and `max` of the downtimes of one kind of client

_EXAMPLE = Path("docs/chaos-report.html")
_PICTURE_PIXELS = "1120,1290"
_PICTURE_SECONDS = 120.0
_CLIENTS = {"writes": "writers", "timeline": "followers", "course": "course clients"}
_CORNER = "ms: median (maximum)"
_LEADER_KILLED = "kill available"  # rows of a report are called "KIND TARGET"


def hour(result: Result) -> Iterator[Block]:
    """Show the kills of a run. Raises CannotRun if it has other faults, or no kill of the leader."""
    run = result.content
    times = _times(run)
    if _LEADER_KILLED not in times or not all(map(_is_kill, times)):
        raise CannotRun("this run must have only kills, some of the leader; repeat it with `make chaos-hour`")
    rows: list[tuple[str, ...]] = []
    for name, count in sorted(times.items()):
        _, target = name.split()
        waits = _shown_waits(run, name)
        cells = _cell(waits.get("writes")), _cell(waits.get("timeline")), _course_cell(run, name)
        rows.append((f"{target_name(target)} killed", str(count), *cells))
    rows.append(("no fault", str(times.total()), *(_cell(run["sham_ms"].get(client)) for client in _CLIENTS)))
    if baseline := run["baseline_ms"]:
        rows.append(("baseline killed", str(baseline["runs"]), _cell(baseline), "", ""))
    kills = f"{times.total()} kills in {run['seconds'] / 60:.0f} minutes"
    downtimes = table((_CORNER, "samples", *_CLIENTS.values()), rows, numeric=True)
    yield Block(FIGURES, "hour", paragraphs(result.stamp.code, f"The run had {kills}. {_outcome(run)}", downtimes))
    main_rows = (
        ("posts lost or duplicated", f"{run['lost'] + run['duplicated']} of {run['acknowledged']:,}"),
        ("writers' median downtime, leader killed", f"{number(run['probe_ms'][_LEADER_KILLED]['writes']['p50'])} ms"),
        ("writers' median downtime, no fault", f"{number(run['sham_ms']['writes']['p50'])} ms"),
    )
    yield Block(README, "hour", table((kills, "result"), main_rows, numeric=True))


def faults(result: Result) -> Iterator[Block]:
    """Show all faults but the kills, which belong to `hour`. Raises CannotRun if a figure has only one sample."""
    run = result.content
    times = {name: count for name, count in sorted(_times(run).items()) if not _is_kill(name)}
    if not times:
        raise CannotRun("this run has only kills; pass it as --hour, or repeat it with --faults all:leader")
    rows = []
    for name in times:
        kind, target = name.split()
        if min((waits["runs"] for waits in _shown_waits(run, name).values()), default=0) < 2:
            raise CannotRun(f"{fault_name(kind, target)} has fewer than two samples; repeat the run with --each 3")
        label = f"`{kind_name(kind)}`" + ("" if target == "available" else f" of {target}")
        rows.append((label, _python_cell(run["probe_ms"][name]), _course_cell(run, name)))
    rows.sort()
    rows.append(("no fault", _python_cell(run["sham_ms"]), _cell(run["sham_ms"].get("course"))))
    text = paragraphs(
        result.stamp.code,
        f"Each fault ran at least {min(times.values())} times. {_outcome(run)}",
        table((_CORNER, "Python clients", "course clients"), rows, numeric=True),
        *(f"Not measured: {sentence}." for sentence in run["left_out"]),
    )
    yield Block(FIGURES, "faults", text)


def _times(run: _Report) -> Counter[str]:
    """Return how often each fault ran, by the name of its row. Raises CannotRun for a run without downtimes."""
    if not run.get("sham_ms"):
        raise CannotRun("this run did not measure the downtime; repeat it with this release")
    return Counter(f"{one['kind']} {one['target']}" for one in run["faults"])


def _is_kill(name: str) -> bool:
    return name.startswith("kill ")


def _outcome(run: _Report) -> str:
    return (
        f"Of {run['acknowledged']:,} acknowledged posts, {run['lost']} were lost, {run['duplicated']} duplicated and"
        f" {run['out_of_order']} out of order.\nResult: `{run['verdict']}`."
        f" With `{run['load']}`, {run['idle_cores']:.1f} of {run['cores']} cores stayed idle."
    )


def _disconnects(run: _Report, name: str) -> bool:
    return any(one["course_disconnected"] for one in run["faults"] if f"{one['kind']} {one['target']}" == name)


def _shown_waits(run: _Report, name: str) -> dict[str, _Waits]:
    """Return the downtimes of a row by client. Course clients have none if the fault ever disconnected them."""
    waits = dict(run["probe_ms"].get(name, {}))
    if _disconnects(run, name):
        waits.pop("course", None)
    return waits


def _course_cell(run: _Report, name: str) -> str:
    return "disconnected" if _disconnects(run, name) else _cell(run["probe_ms"].get(name, {}).get("course"))


def _python_cell(by_client: Mapping[str, _Waits]) -> str:
    """Return the downtime of writers or of followers, whichever has the longer median."""
    return _cell(max(by_client["writes"], by_client["timeline"], key=lambda waits: waits["p50"]))


def _cell(waits: _Waits | None) -> str:
    if not waits:
        return ""
    return f"{number(waits['p50'])} ({number(waits['max'])})" if waits["runs"] > 1 else number(waits["p50"])


def _require_quiet(result: Result) -> None:
    if warning := result.content.get("warning"):
        raise CannotRun(f"the run of {result.file} has a warning. {warning}")


def evaluation(result: Result) -> Iterator[Block]:
    """Show the measures of the evaluation that no other part has. They lie beside the report of its kills."""
    _require_quiet(result)
    measures = Results.of_json(json.loads(result.file.with_name(MEASURES).read_text())).measures
    rows = []
    for way, label in (("router", "course client, through the router"), ("master", "course client, on the leader")):
        time, rate = measures[f"course_{way}_post_ms"], measures[f"course_{way}_posts_per_second"]
        rows.append((label, f"{number(time.p50)} ({number(time.p99)})", number(rate.p50)))
    rows.append(("Python client, in batches of 64", "", number(measures["posts_per_second"].p50)))
    headings = "one author", "ms to a follower: median (p99)", "posts/s"
    yield Block(FIGURES, "evaluation", paragraphs(result.stamp.code, table(headings, rows, numeric=True)))


def example(result: Result) -> Iterator[Block]:
    """Create the report of the run again, and copy it to the docs with a picture of its first screen."""
    _require_quiet(result)
    build(result.file.parent)
    page = result.file.with_name("report.html")
    _take_picture(page, _EXAMPLE.with_suffix(".png"))
    shutil.copyfile(page, _EXAMPLE)
    picture = "![A report: the verdict and the downtime, a time line, and a table of downtimes](chaos-report.png)"
    yield Block(CHAOS, "example", paragraphs(picture, f"`{result.stamp.command}` made this report."))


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
