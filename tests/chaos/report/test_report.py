"""The reports come from the run directory alone, whole or torn."""

import dataclasses
import json
import re
import xml.etree.ElementTree as ElementTree
from pathlib import Path

import pytest
from click.testing import CliRunner

import chaos.report
from chaos.checks.verdict import Word
from chaos.cli import cli
from chaos.errors import CannotRun
from chaos.records.journal import JournalEntry
from chaos.records.record import Leader, RunRecorder
from chaos.report import build, publish
from chaos.report.leadership import Leadership, leaderships
from chaos.runner.observer import Observer
from tests.chaos.factories import MS, PLAN, RECORD, append, write_run
from tests.chaos.fake_hosts import cluster
from tinysns.domain.events import Elected

pytestmark = pytest.mark.seconds


def test_report_json_has_the_fields_that_programs_need(reported: Path) -> None:
    report = json.loads((reported / "report.json").read_text())
    assert (report["version"], report["reasons"]) == (3, [])
    assert report["verdict"] == "pass"
    assert (report["acknowledged"], report["lost"], report["duplicated"]) == (800, 0, 0)
    first = report["faults"][0]
    assert {key: first[key] for key in ("kind", "target", "host", "at_seconds")} == {
        "kind": "kill", "target": "leader", "host": "h1", "at_seconds": 0.3,
    }  # fmt: skip
    assert (first["longest_wait_ms"], first["net_gap_ms"]) == ({"writes": 1.0, "timeline": 2.0}, 5)
    assert first["proof"]["after"] == {"pid": 4, "incarnation": 3, "term": 4}
    assert report["downtime"]["kill of slave"]["longest_wait_ms"]["writes"] == {"median": 1, "max": 1, "samples": 1}
    assert report["visible_ms"] == {"runs": 1600, "min": 2.0, "p50": 2.0, "p99": 2.0, "max": 2.0}
    assert report["plan"] == json.loads(PLAN.to_json())


def test_the_docstring_names_every_field_of_report_json(reported: Path) -> None:
    report = json.loads((reported / "report.json").read_text())
    of_run, of_fault = str(chaos.report.__doc__).partition("report.json\n---")[2].split("Each of `faults` has:")
    for fields, text in ((report, of_run), (report["faults"][0], of_fault)):
        first_column = " ".join(re.findall(r"(?m)^    (\S+(?: \S+)*)", text))
        assert set(fields) - set(re.findall(r"\w+", first_column)) == set()


def test_the_page_needs_no_other_file_and_names_every_fault(reported: Path) -> None:
    page = (reported / "report.html").read_text()
    assert "<svg" in page
    assert "src=" not in page
    assert 'href="http' not in page
    assert all(fault.label in page for fault in RECORD.faults)
    assert "available" not in page


def test_the_page_gives_the_reason_for_each_check_that_was_not_made(reported: Path) -> None:
    page = (reported / "report.html").read_text()
    assert page.count("not checked") == page.count("This check needs") > 0
    assert "This check needs a run of 45 s or more." in page


def test_the_command_that_repeats_a_run_in_the_lab_enters_the_lab(reported: Path) -> None:
    page = (reported / "report.html").read_text()
    assert re.search(
        rf"lab/hosts exec \S*sns-chaos run --inventory inventory/lab.yml --plan {reported}/plan.json", page
    )


@pytest.mark.parametrize(("kind", "until_ms"), [("pause", 300), ("partition", 690)])
def test_a_leader_ends_with_its_process_or_when_the_others_give_it_up(kind: str, until_ms: int) -> None:
    elected = JournalEntry(700 * MS, "h2", "", Elected("h2", 4, here=True, lost_ms=10))
    record = dataclasses.replace(
        RECORD,
        faults=(dataclasses.replace(RECORD.faults[0], kind=kind),),
        leaders=(Leader(3, 1, 50 * MS, "h1"), Leader(4, 2, 1500 * MS, "h2")),
        journal=[elected],
    )
    assert leaderships(record) == [Leadership("h1", 1, until_ms * MS), Leadership("h2", 700 * MS, 0)]


def test_a_leader_on_a_host_that_was_replaced_is_named_by_its_host(tmp_path: Path) -> None:
    """Such a host has a new node id, greater than there are masters."""
    write_run(tmp_path)
    view = cluster(leader=1)
    masters = tuple(dataclasses.replace(m, node=m.node + 4, leader=m.leader + 4) for m in view.masters)
    recorder = RunRecorder(tmp_path)
    Observer(recorder).see(dataclasses.replace(view, masters=masters))
    recorder.close()
    run = build(tmp_path)
    assert [leader.host for leader in leaderships(run.record)] == ["h1"]


def test_junit_has_a_test_for_each_fault_each_guarantee_and_the_whole(reported: Path) -> None:
    suite = ElementTree.parse(reported / "junit.xml").getroot().find("testsuite")
    assert suite is not None
    assert (suite.get("tests"), suite.get("failures"), suite.get("errors")) == ("11", "0", "0")


def test_the_run_of_a_crashed_runner_can_be_reported_but_does_not_pass(tmp_path: Path) -> None:
    write_run(tmp_path)
    for name in ("run.jsonl", "history/writer-1.jsonl", "history/follower-1.jsonl"):
        text = (tmp_path / name).read_text()
        (tmp_path / name).write_text(text[: len(text) * 2 // 3])  # torn within a line
    verdict = build(tmp_path).verdict
    assert verdict.word is Word.NO_VERDICT
    assert "the runner did not finish" in verdict.reasons
    assert not verdict.delivered.lost


def test_a_run_that_had_hardly_begun_can_be_reported(tmp_path: Path) -> None:
    (tmp_path / "plan.json").write_text(PLAN.to_json())
    verdict = build(tmp_path).verdict
    assert verdict.word is Word.NO_VERDICT
    assert (tmp_path / "report.html").exists()


def test_latest_points_to_the_newest_run(tmp_path: Path) -> None:
    for name in ("one", "two"):
        (tmp_path / name).mkdir()
        publish(tmp_path / name)
        assert (tmp_path / "latest").readlink() == Path(name)


def test_a_folder_without_a_run_is_refused(tmp_path: Path) -> None:
    with pytest.raises(CannotRun, match="is not a run directory"):
        build(tmp_path)


@pytest.mark.parametrize(("spoil", "status"), [(False, 0), (True, 1)])
def test_the_exit_status_is_the_verdict(tmp_path: Path, spoil: bool, status: int) -> None:
    folder = tmp_path / "run"
    folder.mkdir()
    write_run(folder)
    if spoil:
        append(folder / "history/follower-1.jsonl", [{"t": 9, "e": "got", "p": 1 << 40, "a": "w0", "x": "r/w0/400"}])
    assert CliRunner().invoke(cli, ["report", str(folder)]).exit_code == status


def test_problems_in_a_run_directory_of_release_0_1_0_are_reported(tmp_path: Path) -> None:
    write_run(tmp_path)
    fault = {"window": 2, "kind": "kill", "target": "slave", "asked_ns": 5, "trouble": "the slave is not back"}
    append(tmp_path / "run.jsonl", [{"t": 9, "e": "fault", **fault}, {"t": 9, "e": "trouble", "sentence": "h2 hangs"}])
    append(tmp_path / "history/follower-1.jsonl", [{"t": 9, "e": "end", "trouble": "no answer"}])
    build(tmp_path)
    report = json.loads((tmp_path / "report.json").read_text())
    assert report["verdict"] == "fail"
    assert [check["problem"] for check in report["checks"] if check["problem"]] == ["the slave is not back"]
    assert "h2 hangs" in report["reasons"]
    assert report["receivers"][0]["problem"] == "no answer"


@pytest.mark.parametrize(("idle_cores", "warns"), [(0.9, False), (0.2, True)])
@pytest.mark.usefixtures("empty_picture")
def test_the_report_shows_the_load_and_the_idle_cores(tmp_path: Path, idle_cores: float, warns: bool) -> None:
    folder = tmp_path / "run"
    folder.mkdir()
    over = {"t": 9, "e": "traffic over", "load": "--writers 1", "cores": 2, "idle_cores": idle_cores}
    append(folder / "run.jsonl", [over])
    write_run(folder)
    printed = CliRunner().invoke(cli, ["report", str(folder)]).output
    assert f"{idle_cores} of 2 cores stayed idle with --writers 1." in printed
    assert ("waited for CPU time" in printed) == warns
    first_screen = (folder / "report.html").read_text().partition('<div class="scroll">')[0]
    assert ("waited for CPU time" in first_screen) == warns
    assert "to a follower took <b>2 ms</b>" in first_screen
