"""`sns logs`: the recent logs of all hosts (runtime/recent_log.py), merged by time.

They have some hundred lines of each master and slave; playbooks/collect_logs.yml gets the whole journals. This host's
own recent log is read from its files, so no process has to run here.
"""

import asyncio
import itertools
import json
import re
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

import click
from msgspec import to_builtins

from tinysns.cli.client_config import host_settings
from tinysns.client.errors import Unreachable
from tinysns.operators.status import recent_log_of
from tinysns.runtime import recent_log
from tinysns.runtime.settings import SlaveSettings

_UNIT_SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_COLOURS = {"WARNING": "yellow", "ERROR": "red", "CRITICAL": "red"}


@dataclass(frozen=True, slots=True)
class LogLine:
    host: str
    entry: recent_log.Entry


def span_seconds(text: str) -> int:
    """Convert "90s", "15m", "2h" or "1d" to seconds. Raise click.BadParameter."""
    if (found := re.fullmatch(r"(\d+)([smhd])", text)) is None:
        raise click.BadParameter(f"{text!r} is not a duration like 90s, 15m, 2h or 1d", param_hint="--since")
    return int(found[1]) * _UNIT_SECONDS[found[2]]


async def collect(config: Path, hosts: Sequence[str], ago_seconds: float) -> tuple[list[LogLine], list[str]]:
    """Return all lines, oldest first, and an error for each host that did not answer.

    Print a note for each host whose recent log does not reach back far enough.

    `hosts`: the hosts to query; empty: all.
    Raise click.ClickException if the folder `config` does not have the settings of a host.
    """
    here = host_settings(config / "slave.toml", SlaveSettings, "playbooks/collect_logs.yml where you deploy")
    slaves = dict(sorted((member.name, member.slave) for member in here.members))
    if unknown := set(hosts) - slaves.keys():
        raise click.UsageError(f"there is no host {', '.join(sorted(unknown))}; the hosts are {', '.join(slaves)}")
    since, missing = time.time() - ago_seconds, []

    async def ask(host: str) -> list[LogLine]:
        try:
            entries = recent_log.read(here.runtime) if host == here.name else await recent_log_of(slaves[host])
        except Unreachable as e:
            missing.append(f"{host} is missing: {e}")
            return []
        if (begin := recent_log.complete_since(entries)) > since:
            advice = "for earlier lines, use journalctl there, or playbooks/collect_logs.yml"
            click.echo(f"sns: the recent log of {host} is complete only since {_clock(begin)}; {advice}", err=True)
        return [LogLine(host, entry) for entry in entries if entry.at >= since]

    found = await asyncio.gather(*map(ask, hosts or slaves))
    return sorted(itertools.chain(*found), key=lambda line: line.entry.at), missing


def shown(line: LogLine, as_json: bool) -> str:
    """Format a line as text or as one JSON object."""
    entry = line.entry
    if as_json:
        fields = to_builtins(entry.event)  # null: the line reports no event
        return json.dumps({"host": line.host, **asdict(entry), "text": entry.sentence, "fields": fields})
    text = f"{_clock(entry.at)}.{int(entry.at % 1 * 1000):03} {line.host} {entry.kind}: {entry.sentence}"
    return click.style(text, fg=_COLOURS.get(entry.level))


def _clock(at: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at))
