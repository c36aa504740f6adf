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
    """Print each log. Hosts with the same entries share one."""
    hosts_by_rows: dict[tuple[Row, ...], list[str]] = {}
    for host, entries in logs.items():
        hosts_by_rows.setdefault(tuple(entries), []).append(host)
    for rows, hosts in hosts_by_rows.items():
        heading = f"log of {', '.join(hosts)}"
        for row in rows:
            entry = f"#{row.index:<3} term {row.term}  {f'{row.kind} {row.text}':15}{row.state}"
            colour = {"uncommitted": "yellow", "replaced": "red"}.get(row.state)
            click.echo(f"    {heading:19}{click.style(entry, fg=colour)}")
            heading = ""
