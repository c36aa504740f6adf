"""`sns lesson`. It imports the lessons late, so that other commands start fast."""

import shutil
import textwrap
from typing import TYPE_CHECKING

import click

from tinysns.cli import running
from tinysns.cli.play import check_libraries

if TYPE_CHECKING:
    from tinysns.lessons.running import Line

_MAX_COLUMNS = 100


@click.command()
@click.argument("name", required=False)
def lesson(name: str | None) -> None:
    """Show why a rule exists: run one fault without the rule, then with it.

    Without NAME, list the lessons. A lesson starts hosts of its own on this machine, and touches no other cluster.
    """
    check_libraries("deployed hosts have no lessons")
    import raftnode  # noqa: F401  # here, because its error is clearer than that of a server without it

    from tinysns.lessons.catalog import LESSONS
    from tinysns.lessons.running import run

    if name is None:
        for known, one in LESSONS.items():
            click.echo(f"{known:9}{one.question}")
    elif name in LESSONS:
        click.secho(LESSONS[name].question, bold=True)
        click.echo(f"The rule: {LESSONS[name].rule}.")
        run(name, _show)
    else:
        running.fail(f"there is no lesson {name!r}; choose from: {', '.join(LESSONS)}", running.EXIT_USAGE)


def _show(line: "Line") -> None:
    from tinysns.lessons.running import Kind

    if line.kind is Kind.FAILED:
        running.fail(line.text, running.EXIT_UNKNOWN)
    indent = "" if line.kind in (Kind.PART, Kind.WHY) else "  "
    columns = min(shutil.get_terminal_size().columns, _MAX_COLUMNS)
    text = textwrap.fill(line.text, columns, initial_indent=indent, subsequent_indent=indent, break_on_hyphens=False)
    colour = {Kind.WRONG: "red", Kind.RIGHT: "green"}.get(line.kind)
    click.secho(text if indent else f"\n{text}", fg=colour, bold=line.kind is Kind.PART)
