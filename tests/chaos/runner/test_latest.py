"""After `sns-chaos run`, `latest` describes that run, however it has ended."""

import contextlib
import json
import shutil
from collections.abc import Callable
from pathlib import Path
from unittest.mock import MagicMock, Mock
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner, Result

from chaos import cli
from chaos.errors import CannotRun, Trouble
from chaos.hosts.inventory import Inventory
from chaos.hosts.remotes import RemoteError
from chaos.report import publish
from tests.chaos.factories import PLAN, write_run

pytestmark = [pytest.mark.seconds, pytest.mark.usefixtures("empty_picture")]

RUN = "run --local --writers 1 -o runs"
LATEST = Path("runs/latest")


@pytest.fixture(autouse=True)
def passed_run(reported: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Point `latest` to a run that has passed, and replace everything that would reach a host."""
    monkeypatch.chdir(tmp_path)
    publish(shutil.copytree(reported, Path("runs/before")))
    monkeypatch.setattr(cli, "read_playground", lambda: Inventory(tmp_path, ()))
    monkeypatch.setattr(cli, "Remotes", MagicMock())
    monkeypatch.setattr(cli, "split_by_support", lambda _, wanted: (wanted, ()))
    monkeypatch.setattr(cli, "check_plan", lambda *_: None)
    monkeypatch.setattr(cli, "choose_addresses", lambda hosts: hosts)
    monkeypatch.setattr(cli, "ClusterLock", contextlib.nullcontext)
    monkeypatch.setattr(cli, "run", passing_run(lambda: None))


def passing_run(on_end: Callable[[], object]) -> Callable[..., None]:
    def run(_remotes: object, _options: object, folder: Path, _on_progress: object) -> None:
        write_run(folder)
        on_end()

    return run


def invoke(command: str) -> Result:
    return CliRunner().invoke(cli.cli, command.split())


def assert_no_verdict(reason: str) -> None:
    (found,) = json.loads((LATEST / "report.json").read_text())["reasons"]
    assert reason in found
    assert ElementTree.parse(LATEST / "junit.xml").findtext(".//error") == found
    assert reason in (LATEST / "report.html").read_text()
    compared = invoke(f"compare runs/before {LATEST}")
    assert (compared.exit_code, reason in compared.output) == (3, True)


@pytest.mark.parametrize(
    ("step", "error", "reason"),
    [
        ("read_playground", CannotRun("no playground"), "no playground"),
        ("split_by_support", RemoteError("h1", "true", 1, "\x1b[31mdenied\x1b[0m"), "denied"),
        ("ClusterLock", CannotRun("another runner"), "another runner"),
        ("run", KeyboardInterrupt(), "interrupted"),
        ("run", Trouble("a client died"), "a client died"),
        ("choose_addresses", ZeroDivisionError(), "crash.txt"),
    ],
)
def test_a_run_that_cannot_start_reports_why(
    monkeypatch: pytest.MonkeyPatch, step: str, error: BaseException, reason: str
) -> None:
    monkeypatch.setattr(cli, step, Mock(side_effect=error))
    assert isinstance(invoke(RUN).exception, CannotRun)
    assert_no_verdict(reason)


@pytest.mark.parametrize("options", ["--plan missing.json", "--windows 0", "--windws 3", "--seed"])
def test_an_invalid_option_is_such_a_reason(options: str) -> None:
    assert invoke(f"{RUN} {options}").exit_code
    assert_no_verdict("missing.json" if "--plan" in options else options.split()[0])


def test_a_run_that_fails_after_its_last_check_does_not_pass(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cli, "run", passing_run(Mock(side_effect=KeyboardInterrupt)))
    assert isinstance(invoke(RUN).exception, CannotRun)
    assert_no_verdict("interrupted")


def test_a_killed_runner_leaves_no_earlier_result(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cli, "read_playground", Mock(side_effect=SystemExit(137)))
    invoke(RUN)
    assert list(LATEST.iterdir()) == []


def test_the_holder_of_the_lock_takes_the_link_back_from_a_refused_run(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse_another() -> None:
        monkeypatch.setattr(cli, "ClusterLock", Mock(side_effect=CannotRun("another runner")))
        invoke(RUN)
        assert_no_verdict("another runner")

    monkeypatch.setattr(cli, "run", passing_run(refuse_another))
    assert invoke(RUN).exit_code == 0
    assert json.loads((LATEST / "report.json").read_text())["verdict"] == "pass"
    assert LATEST.resolve().name != "before"


def test_the_plan_of_the_latest_run_can_be_repeated() -> None:
    done = invoke(f"{RUN} --plan {LATEST}/plan.json")
    assert (done.exit_code, done.output.startswith(f"seed {PLAN.seed}, 2 windows")) == (0, True)


@pytest.mark.parametrize("command", [f"{RUN} --dry-run", f"{RUN} --windws 3 --dry-run", f"{RUN} -h", "report runs/old"])
def test_only_a_run_moves_the_link(command: str) -> None:
    shutil.copytree("runs/before", "runs/old")
    invoke(command)
    assert LATEST.resolve().name == "before"
