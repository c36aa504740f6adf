"""Runs the benchmarks and a chaos run, and writes their results to docs/figures.md. `make figures` calls it."""

import json
import shlex
import subprocess
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any

import click
import jinja2

from chaos import helpers
from chaos.cannot_run import CannotRun
from chaos.checks.verdict import Word
from chaos.cli import EXIT
from chaos.command import inventory_option, output_option, run_cli
from chaos.inventory import beside_python
from chaos.report.rendering import render_page

_RESULTS = Path("build/figures")
_FAULTS = "sns-chaos run --faults all --each 1 --window-seconds 4 --seed 17"
_BENCH = (
    "python -m chaos.bench --only idle_master_mib --only post_to_follower --only available_kill_write_gap"
    " --only new_client_without_router --only posts_per_second"
)
_LOOPBACK = (
    "python -m chaos.bench.loopback --rounds 1 --kills 10 --only idle_cpu_percent --only post_to_follower_ms"
    " --only available_kill_write_gap --only posts_per_second --only restart_to_serving_ms"
)
_EXISTING = click.Path(path_type=Path, exists=True)


@dataclass(frozen=True, slots=True)
class ResultFile:
    """A report.json or summary.json, and the day on which it was measured."""

    content: dict[str, Any]
    day: str


@click.command(context_settings={"help_option_names": ["-h", "--help"]})
@inventory_option
@click.option("--faults", type=_EXISTING, help="Use this run directory of `make chaos` instead of measuring.")
@click.option("--bench", type=_EXISTING, help="Use this summary.json of `make bench` instead of measuring.")
@click.option("--loopback", type=_EXISTING, help="Use this summary.json of `make bench-loopback` instead of measuring.")
@click.option("--hour", type=_EXISTING, help="Add this run directory of `make chaos-hour`.")
@click.option("--crowd", type=_EXISTING, multiple=True, help="Add this crowd.json of `make bench-crowd`. Repeatable.")
@output_option("docs/figures.md", "Write the page to this file.", dir_okay=False)
def figures(inventory: Path, output: Path, crowd: tuple[Path, ...], **given: Path | None) -> None:
    """Measure the deployed lab and a local cluster, and write the page of figures.

    This takes about eight minutes on an idle machine. The results stay in build/figures. If a part fails, pass the
    finished ones as options.
    """
    if not output.parent.is_dir():
        raise CannotRun(f"cannot write {output}: create the folder {output.parent} first")
    results = {part: _read(part, path) for part, path in given.items() if path}
    hosts = shlex.join(("-i", str(inventory)))
    for part, command in (("faults", f"{_FAULTS} {hosts}"), ("bench", f"{_BENCH} {hosts}"), ("loopback", _LOOPBACK)):
        if part not in results:
            results[part] = _read(part, _measure(part, command))
    try:
        page = render_page("chaos.report", "figures.md.j2", crowds=[_read("crowd", path) for path in crowd], **results)
    except jinja2.UndefinedError as e:
        raise CannotRun(f"a result is incomplete ({e}); measure it again") from e
    output.write_text(page, encoding="utf-8")
    click.echo(f"written: {output}")


def _measure(part: str, command: str) -> Path:
    """Run a command, and return the folder with its result. Raises CannotRun."""
    click.echo(f"==> {command}")
    program, *arguments = shlex.split(command)
    words = helpers.with_death_signal("TERM", beside_python(program), *arguments, "-o", str(_RESULTS / part))
    # subprocess.run would kill the command after Ctrl-C, before it has undone its faults.
    with subprocess.Popen(words, start_new_session=True) as process:
        try:
            status = process.wait()
        finally:
            process.terminate()
            process.wait()
    if status not in (0, EXIT[Word.NO_VERDICT]):
        raise CannotRun(f"the part `{part}` failed with exit status {status}; see its output above")
    folder = _RESULTS / part / "latest" if part == "faults" else _RESULTS / part
    click.echo(f"==> to use this result again: --{part} {folder}")
    return folder


def _read(part: str, path: Path) -> ResultFile:
    """Read a result from its file or its folder. Raises CannotRun."""
    is_chaos_run = part in ("faults", "hour")
    name = "report.json" if is_chaos_run else "crowd.json" if part == "crowd" else "summary.json"
    file = path / name if path.is_dir() else path
    try:
        content = json.loads(file.read_text())
    except (OSError, ValueError) as e:
        raise CannotRun(f"--{part}: cannot read {file} ({e}); pass the {name} of a finished run") from e
    if not isinstance(content, dict) or ("verdict" in content) != is_chaos_run:
        raise CannotRun(f"--{part}: {file} is not a {name}")
    if content.get("verdict") == Word.FAIL:
        raise CannotRun(f"--{part}: the run of {file} has failed, so its figures are invalid")
    return ResultFile(content, content.get("started", "")[:10] or str(date.fromtimestamp(file.stat().st_mtime)))


if __name__ == "__main__":
    run_cli("figures", figures)
