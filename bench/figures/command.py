"""Runs the parts of `make figures`, and writes their results into the docs."""

import os
import shlex
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

import click
import msgspec

from bench.figures import pages
from bench.figures.parts import PARTS
from bench.figures.results import KEPT, keep, read_result, stamp_now
from chaos import helpers
from chaos.cannot_run import CannotRun
from chaos.checks.verdict import Word
from chaos.cli import EXIT
from chaos.command import inventory_option

_START_LAB = "make lab deploy"


def _result_options(command: Callable[..., None]) -> Callable[..., None]:
    for name, part in reversed(PARTS.items()):
        command = click.option(
            *((f"--{name}", "--bench", name) if name == "lab" else (f"--{name}",)),
            type=click.Path(path_type=Path, exists=True),
            multiple=name == "crowd",
            help=f"Write the part `{name}` from this {part.result.name} or its folder, without measuring.",
        )(command)
    return command


@click.command()
@click.option("--only", type=click.Choice([*PARTS]), multiple=True, help="Measure only this part. Repeatable.")
@click.option("--again", is_flag=True, help=f"Write all results in {KEPT} again, without measuring.")
@_result_options
@inventory_option
@click.option("-o", "--output", type=click.Path(dir_okay=False, path_type=Path), help="Copy docs/figures.md here.")
def command(
    only: tuple[str, ...], again: bool, inventory: Path, output: Path | None, **paths: Path | tuple[Path, ...] | None
) -> None:
    """Measure the figures in the docs, and rewrite their blocks in the pages. Run it on an idle machine.

    By default, all parts run but `million` and `hour`. This takes about 25 minutes. The first parts need a machine
    without a running lab. For the others, the command starts the lab and deploys to it, unless it is running.
    """
    if not pages.FIGURES.exists():
        raise CannotRun(f"there is no {pages.FIGURES}; run this in a checkout")
    given = {name: [KEPT / name] for name in PARTS if again and (KEPT / name).is_dir() and name not in only}
    given |= {name: [path] if isinstance(path, Path) else [*path] for name, path in paths.items() if path}
    if again and not given:
        raise CannotRun(f"{KEPT} has no results; measure them with `make figures`")
    defaults = () if only or given else [name for name, part in PARTS.items() if part.is_default]
    measured = [name for name in PARTS if name in (*only, *defaults) and name not in given]
    if (alone := [name for name in measured if not PARTS[name].needs_lab]) and _lab_is_running():
        raise CannotRun(f"the lab's CPU time would distort {', '.join(alone)}; remove it with `lab/hosts down`")
    outcomes = {name: _attempt(name, given.get(name, ()), inventory) for name in (*given, *measured)}
    click.echo(
        "".join(f"\n{name:11} {seconds:5.0f} s  {why or 'written'}" for name, (seconds, why) in outcomes.items())
    )
    if output:
        output.write_bytes(pages.FIGURES.read_bytes())
    if failed := [name for name, (_, why) in outcomes.items() if why]:
        options = " ".join(f"--only {name}" for name in failed)
        raise CannotRun(f'some parts have failed; repeat them with `make figures FIGURES="{options}"`')


def _attempt(name: str, paths: Sequence[Path], inventory: Path) -> tuple[float, str]:
    """Write a part from its results, or measure it first. Return its seconds, and "" or why it has failed."""
    began, why = time.monotonic(), ""
    try:
        _write(name, paths or _measure(name, inventory))
    except (CannotRun, OSError) as e:
        why = f"failed: {e}"
    seconds = time.monotonic() - began
    click.echo(f"==> {name}, after {seconds:.0f} s: {why or 'written'}")
    return seconds, why


def _measure(name: str, inventory: Path) -> list[Path]:
    """Run the command of a part, and return the folder with its result. Raises CannotRun."""
    part = PARTS[name]
    if part.needs_lab and not _lab_is_running() and _run(_START_LAB, inventory):
        raise CannotRun(f"it needs a deployed lab; run `{_START_LAB}` as root")
    stamp, began = stamp_now(part.command), time.time()
    status = _run(part.command, inventory)
    if status not in (0, EXIT[Word.NO_VERDICT]):  # without a verdict, the downtimes are still valid
        remedy = "; if the lab has no healthy service, run `make deploy`" if part.needs_lab else ""
        if part.result.exists() and part.result.stat().st_mtime > began:
            remedy = f"; to use what it has finished, pass --{name} {keep(name, part.files, stamp)}"
        raise CannotRun(f"`{part.target}` ended with exit status {status}, see its output above{remedy}")
    return [keep(name, part.files, stamp)]


def _write(name: str, paths: Sequence[Path]) -> None:
    """Rewrite the blocks of a part, and then the README's headlines. Raises CannotRun."""
    part = PARTS[name]
    try:
        blocks = list(part.blocks(*(read_result(path, part.result.name, part.target) for path in paths)))
    except (LookupError, TypeError, ValueError, msgspec.ValidationError) as e:
        raise CannotRun(f"{paths[0]} is no complete result of `{part.target}`: {e!r}") from e
    for block in blocks:
        block.write()
    pages.headlines().write()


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
