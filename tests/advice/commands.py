"""An operator of a local cluster, who runs `sns status` and `sns why`, and waits for what they report."""

import json
import re
import shlex
import subprocess
from collections.abc import Callable
from typing import Any, TypeVar
from unittest.mock import patch

import click
from click.testing import CliRunner

from tests.waiting import wait_until
from tinysns.cli import client_config, inspecting
from tinysns.domain.advice import Place
from tinysns.domain.problems import Code
from tinysns.local.local_cluster import LocalCluster

T = TypeVar("T")


def until(look: Callable[[], T], is_enough: Callable[[T], object]) -> T:
    """Return the first result of `look` that is enough. A failure shows the last one."""
    found: list[T] = []

    def has_enough() -> object:
        found[:] = [look()]
        return is_enough(found[0])

    wait_until(has_enough, lambda: f"another result than {found[0]}", pause_seconds=0.2)
    return found[0]


def run_command_in(step: str) -> str:
    """Run the first command of a step, as this user and not as root. Return its output."""
    words = shlex.split(re.findall(r"`sudo ([^`]+)`", step)[0])
    return subprocess.run(words, capture_output=True, text=True, check=True).stdout


class Operator:
    """The commands run in this process, because polling with new processes would keep the servers waiting."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.cluster = cluster
        self.place = Place.DEPLOYED

    def status(self) -> dict[str, Any]:
        """Return the output of `sns status --json`. It is empty if no router answers."""
        return json.loads(self._run(inspecting.status, "h1") or "{}")

    def steps_of_status(self) -> dict[str, str]:
        """Return the next step for each code."""
        found = self.status()
        return dict(zip(found.get("problem_codes", ()), found.get("next_steps", ()), strict=True))

    def steps_of_why(self, host: str) -> dict[str, str]:
        """Return the next step for each code."""
        lines = json.loads(self._run(inspecting.why, host))
        codes, steps = ([text for key, text in lines if key == wanted] for wanted in ("code", "next"))
        return dict(zip(codes, steps, strict=True))

    def finds(self, code: Code, host: str) -> str:
        """Wait until `sns status`, and `sns why` on this host, report only this code. Return the step of the latter."""
        step = until(self.steps_of_status, lambda steps: [*steps] == [code])[code]
        own = until(lambda: self.steps_of_why(host), lambda steps: [*steps] == [code])[code]
        assert own.replace("this host", host) == step
        return own

    def finds_all_healthy(self) -> None:
        until(lambda: self.status().get("problems"), lambda problems: problems == [])

    def finds_recovery(self, host: str) -> None:
        """Wait until both commands find no problem. No slave or router may have ended."""
        self.finds_all_healthy()
        until(lambda: self.steps_of_why(host), lambda steps: [*steps] == [Code.HEALTHY])
        self.cluster.check_processes()

    def _run(self, command: click.Command, host: str) -> str:
        with (
            patch.object(client_config, "CONFIG", self.cluster.folder / host / "client.toml"),
            patch("tinysns.cli.status_table.place_in", return_value=self.place),
            patch("tinysns.cli.why.place_in", return_value=self.place),
        ):
            return CliRunner().invoke(command, ["--json"], catch_exceptions=False).stdout
