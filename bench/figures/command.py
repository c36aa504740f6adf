"""Runs the parts of `make figures`, and writes their results into the docs.

Terms. A *part* is a command that measures, with the blocks of the docs that show its result (parts.py). The result of
a part has one of three sources. If several apply, the first one counts:

    given      a path that the user names, as in --hour build/chaos/latest
    measured   a new run of its command, for --only. If no option chooses any part, all default parts run
    kept       the copy in build/figures of the last measurement, for --again

Invariant. A block changes only after its whole result has been read and accepted. A part that fails does not stop the
others.

Steps.

1. Choose the source of each part.
2. Refuse to start if a running lab would distort a measurement.
3. Write the parts whose results exist.
4. Measure each other part, keep a copy of its result, and write it.
5. Print the outcome of each part, and fail if any has failed.
"""

import os
import shlex
import subprocess
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

import click
import msgspec

from bench.figures import pages
from bench.figures.parts import PARTS
from bench.figures.results import KEPT, keep, read_result, stamp_now
from chaos.checks.verdict import Word
from chaos.cli import EXIT
from chaos.command import inventory_option
from chaos.errors import CannotRun
from chaos.traffic import helpers

_START_LAB = "make lab deploy"
_Results: TypeAlias = dict[str, list[Path]]  # by part: files, or their folders
_OptionValue: TypeAlias = Path | tuple[Path, ...] | None  # of --PART; a tuple if it is repeatable


@dataclass(frozen=True, slots=True)
class _Outcome:
    part: str
    seconds: float
    failure: str  # empty: its blocks were written

    def __str__(self) -> str:
        return f"{self.part:11} {self.seconds:5.0f} s  {self.failure or 'written'}"


def _result_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add an option for each part that names its result, such as --hour PATH."""
    path = click.Path(path_type=Path, exists=True)
    for name, part in reversed(PARTS.items()):
        help = f"Write the part `{name}` from this {part.result.name} or its directory, without measuring."
        command = click.option(f"--{name}", type=path, multiple=name == "crowd", help=help)(command)
    return command


@click.command()
@click.option("--only", type=click.Choice([*PARTS]), multiple=True, help="Measure only this part. Repeatable.")
@click.option("--again", is_flag=True, help=f"Rewrite the blocks from the results in {KEPT}, without measuring.")
@_result_options
@inventory_option()
def command(only: tuple[str, ...], again: bool, inventory: Path, **paths: _OptionValue) -> None:
    """Measure the figures in the docs, and rewrite their blocks in the pages. Run it as root on an idle machine.

    By default, all parts run except `million`, `comparison` and `hour`. The parts `peers`, `mix`, `crowd`, `million`,
    `comparison` and `scale` need a machine without a running lab. For the others, the command starts the lab and
    deploys to it, unless it is running.

    A part fails if its chaos run was too busy to measure. `example` fails after any warning.
    """
    if not pages.FIGURES.exists():
        raise CannotRun(f"there is no {pages.FIGURES}; run this in a checkout")
    existing, to_measure = _choose_sources(_given_results(paths), only, again)
    _refuse_running_lab(to_measure)
    outcomes = [_attempt(name, results, inventory) for name, results in existing.items()]
    outcomes += [_attempt(name, (), inventory) for name in to_measure]
    click.echo("".join(f"\n{outcome}" for outcome in outcomes))
    if options := " ".join(f"--only {outcome.part}" for outcome in outcomes if outcome.failure):
        raise CannotRun(f'some parts have failed; repeat them with `make figures FIGURES="{options}"`')


def _given_results(paths: Mapping[str, _OptionValue]) -> _Results:
    given: _Results = {}
    for name, value in paths.items():
        if value:
            given[name] = [value] if isinstance(value, Path) else list(value)
    return given


def _choose_sources(given: _Results, only: Sequence[str], again: bool) -> tuple[_Results, list[str]]:
    """Return the results that exist, and the parts to measure. Both are in the order of a run. Raises CannotRun."""
    wants_defaults = not (given or only or again)
    existing: _Results = {}
    to_measure = []
    for name, part in PARTS.items():
        if name in given:
            existing[name] = given[name]
        elif name in only or (wants_defaults and part.is_default):
            to_measure.append(name)
        elif again and (KEPT / name).is_dir():
            existing[name] = [KEPT / name]
    if again and not existing:
        raise CannotRun(f"{KEPT} has no results; measure them with `make figures`")
    return existing, to_measure


def _refuse_running_lab(to_measure: Sequence[str]) -> None:
    without_lab = [name for name in to_measure if not PARTS[name].needs_lab]
    if without_lab and _lab_is_running():
        raise CannotRun(f"the lab's CPU time would distort {', '.join(without_lab)}; remove it with `lab/hosts down`")


def _attempt(name: str, results: Sequence[Path], inventory: Path) -> _Outcome:
    """Write a part from its results. Without any, measure it first."""
    began, failure = time.monotonic(), ""
    try:
        _write(name, results or _measure(name, inventory))
    except (CannotRun, OSError) as e:
        failure = f"failed: {e}"
    outcome = _Outcome(name, time.monotonic() - began, failure)
    click.echo(f"==> {outcome}")
    return outcome


def _measure(name: str, inventory: Path) -> list[Path]:
    """Run the command of a part, and return the folder with its result. Raises CannotRun."""
    part = PARTS[name]
    if part.needs_lab and not _lab_is_running() and _run(_START_LAB, inventory) != 0:
        raise CannotRun(f"it needs a deployed lab; run `{_START_LAB}` as root")
    stamp, began = stamp_now(part.command), time.time()
    status = _run(part.command, inventory)
    if status not in (0, EXIT[Word.NO_VERDICT]):  # without a verdict, the downtimes are still valid
        remedy = "; if the lab has no healthy service, run `make deploy`" if part.needs_lab else ""
        if _has_new_results(part.result, began):
            remedy = f"; to use what it has finished, pass --{name} {keep(name, part.files, stamp)}"
        raise CannotRun(f"`{part.target}` ended with exit status {status}, see its output above{remedy}")
    return [keep(name, part.files, stamp)]


def _has_new_results(file: Path, since: float) -> bool:
    """A chaos run that could not start also writes a report, which must not replace the kept measurement."""
    try:
        return file.stat().st_mtime > since and msgspec.json.decode(file.read_bytes(), type=dict).get("faults") != []
    except (OSError, msgspec.DecodeError):
        return False


def _write(name: str, paths: Sequence[Path]) -> None:
    """Rewrite the blocks of a part. Raises CannotRun."""
    part = PARTS[name]
    try:
        results = [read_result(path, part.result.name, part.target) for path in paths]
        blocks = list(part.blocks(*results))
    except (LookupError, TypeError, ValueError, msgspec.ValidationError) as e:
        raise CannotRun(f"{paths[0]} is no complete result of `{part.target}`: {e!r}") from e
    for block in blocks:
        pages.read_block(block.page, block.name)  # if a page lacks its marks, fail before any page changes
    for block in blocks:
        block.write()


def _run(command: str, inventory: Path) -> int:
    """Run a command in the checkout, and return its exit status."""
    click.echo(f"==> {command}")
    words = helpers.with_death_signal("TERM", *shlex.split(command))
    environment = os.environ | {"ANSIBLE_INVENTORY": str(inventory)}
    # subprocess.run would kill the command after Ctrl-C, before it has undone its faults.
    with subprocess.Popen(words, env=environment, stdin=subprocess.DEVNULL, start_new_session=True) as process:
        try:
            return process.wait()
        finally:
            process.terminate()
            process.wait()


def _lab_is_running() -> bool:
    """Check whether a host of the lab runs. Without root, the lab shows none."""
    lines = subprocess.run(("lab/hosts", "status"), capture_output=True, text=True).stdout.splitlines()
    return any(line.endswith(("answers", "no ssh")) for line in lines)
