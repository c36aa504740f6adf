"""`sns lesson`. It imports the lessons late, so that other commands start fast."""

import shutil
import textwrap
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

import click

from tinysns.cli import running
from tinysns.cli.play import check_libraries

if TYPE_CHECKING:
    from tinysns.lessons.lines import Line
    from tinysns.lessons.log_tail import Row

_MAX_COLUMNS = 100
_LOG_COLUMNS = 36  # two logs fit a terminal of 80
_ENTRY_COLOURS = {"uncommitted": "yellow", "replaced": "red"}


@click.command()
@click.argument("name", required=False)
def lesson(name: str | None) -> None:
    """Show why a rule exists: run one fault without the rule, then with it.

    Without NAME, list the lessons. A lesson starts its own local hosts and touches no other cluster.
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
    from tinysns.lessons.lines import Kind

    if line.kind is Kind.FAILED:
        running.fail(line.text, running.EXIT_UNKNOWN)
    if line.kind is Kind.LOGS:
        _show_logs(line.logs)
        return
    if line.kind is Kind.CODE:
        click.echo(f"\n{line.text}")
        return
    if line.is_first_difference:
        click.secho("  -- the runs part here --", bold=True)
    indent = "" if line.kind in (Kind.PART, Kind.WHY) else "  "
    columns = min(shutil.get_terminal_size().columns, _MAX_COLUMNS)
    text = textwrap.fill(line.text, columns, initial_indent=indent, subsequent_indent=indent, break_on_hyphens=False)
    colour = {Kind.WRONG: "red", Kind.RIGHT: "green"}.get(line.kind)
    click.secho(text if indent else f"\n{text}", fg=colour, bold=line.kind is Kind.PART)


def _show_logs(logs: Mapping[str, Sequence["Row"]]) -> None:
    """Print the logs side by side, with a line for each row. Hosts with the same entries share a column."""
    columns: dict[tuple[Row, ...], list[str]] = {}
    for host, entries in logs.items():
        columns.setdefault(tuple(entries), []).append(host)
    headings = "".join(f"log of {', '.join(hosts)}".ljust(_LOG_COLUMNS) for hosts in columns.values())
    click.echo(f"    {'':5}{headings}".rstrip())
    for rows in zip(*columns, strict=True):
        if rows[0].follows_gap:
            click.echo("    ...")
        cells = (click.style(_entry(row).ljust(_LOG_COLUMNS), fg=_ENTRY_COLOURS.get(row.state)) for row in rows[:-1])
        last = click.style(_entry(rows[-1]), fg=_ENTRY_COLOURS.get(rows[-1].state))
        click.echo(f"    #{rows[0].index:<4}{''.join(cells)}{last}")


def _entry(row: "Row") -> str:
    if not row.kind:
        return {"absent": "no entry", "unread": "not read"}.get(row.state, "")
    return f"term {row.term}  {f'{row.kind} {row.text}':14}{row.state}"
