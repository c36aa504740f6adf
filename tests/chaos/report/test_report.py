"""The reports come from the run directory alone, whole or torn."""

import dataclasses
import html
import json
import re
import xml.etree.ElementTree as ElementTree
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

import chaos.report
from chaos.checks.verdict import Word
from chaos.cli import cli
from chaos.errors import CannotRun
from chaos.records.journal import JournalEntry
from chaos.records.lines import Tail
from chaos.records.record import Leader, RunRecorder
from chaos.report import build
from chaos.report.contents import Run
from chaos.report.guarantees import checks
from chaos.report.leadership import Leadership, leaderships
from chaos.runner.observer import Observer
from tests.chaos.factories import MS, PLAN, RECORD, SEEN, S, append, write_run
from tests.chaos.fake_hosts import cluster
from tests.chaos.lasting_run import simulate_lasting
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
    assert re.search("This check needs a plan of 45 s or more.*--windows.* 2 s", page)


def test_a_long_plan_is_not_blamed_for_the_missing_stopped_client() -> None:
    run = Run(Path(), dataclasses.replace(PLAN, window_seconds=22.5), RECORD, SEEN)
    assert [check for check in checks(run) if "45 s" in check.needs] == []


@pytest.mark.usefixtures("empty_picture")
def test_a_fault_has_one_name_one_time_and_one_recovery_in_every_report(tmp_path: Path) -> None:
    simulate_lasting(tmp_path)
    *_, last = (line for line in Tail(tmp_path / "run.jsonl").lines(dict) if line["e"] == "fault")
    append(tmp_path / "run.jsonl", [last | {"others": "h2", "asked_ns": 2200 * MS, "healed_ns": 4200 * MS}])
    build(tmp_path)
    name, time, recovery = "partition of leader on h1 and h2", "at 3.0 s", "undone after 1.2 s, healthy after 1.5 s"
    (fault,) = json.loads((tmp_path / "report.json").read_text())["faults"]
    keys = ("name", "at_seconds", "healed_after_seconds", "seen_back_after_seconds")
    assert [fault[key] for key in keys] == [name, 3.0, 1.2, 1.5]
    case = ElementTree.parse(tmp_path / "junit.xml").find(".//testcase[@classname='chaos.faults']")
    assert (case.get("name"), case.findtext("system-out")) == (f"window 1: {name}", f"{name}, {time}, {recovery}")
    waited_ms = round(fault["longest_wait_ms"]["writes"])
    assert float(case.get("time")) == waited_ms / 1000
    page = re.sub("<.*?>", "", (tmp_path / "report.html").read_text())
    assert f"1. {name}, {time}: writers waited up to {waited_ms} ms" in page
    assert recovery in page


@pytest.mark.usefixtures("empty_picture")
def test_any_text_of_another_program_is_readable_in_every_report(tmp_path: Path) -> None:
    raw = "\x1b[0;31m[/red] <b>&amp; ]]>\x1b[0m \x1b]0;title\x07\x00\x07\x0c\x1b \udcff\uffff caf\xe9"
    shown = "[/red] <b>&amp; ]]> \\x00\\x07\\x0c\\x1b \\udcff\\uffff caf\xe9"
    write_run(tmp_path)
    fault = {"window": 2, "kind": "kill", "target": "slave", "asked_ns": S, "problem": f"fault {raw}", "evidence": raw}
    append(
        tmp_path / "run.jsonl", [{"t": 9, "e": "fault", **fault}, {"t": 9, "e": "problem", "sentence": f"run {raw}"}]
    )
    append(tmp_path / "history/follower-1.jsonl", [{"t": 9, "e": "got", "p": 1 << 40, "a": "w0", "x": f"post {raw}"}])
    (tmp_path / "events").mkdir()
    append(tmp_path / "events/h1.jsonl", [{"t": S + 1, "e": "said", "x": f"journal {raw}"}])
    done = CliRunner().invoke(cli, ["report", str(tmp_path)])
    assert done.exit_code == 1
    page = html.unescape((tmp_path / "report.html").read_text())
    report = msgspec.json.decode((tmp_path / "report.json").read_bytes())  # stricter than `json`
    junit = ElementTree.parse(tmp_path / "junit.xml")
    for text in (done.output, page, " ".join(report["reasons"]), junit.findtext(".//*[@name='verdict']/failure")):
        assert f"fault {shown}" in text
        assert f"run {shown}" in text
    assert f"journal {shown}" in page
    assert report["findings"]["invented"][0]["text"] == f"post {shown}"
    results = [one for one in junit.iter() if one.tag in ("failure", "skipped")]
    assert {one.tag for one in results} == {"failure", "skipped"}
    assert all(one.text == one.get("message") for one in results), "GitLab shows the first, and Jenkins the second"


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
