"""The plan is the same for the same seed, and gives the leader the most kills."""

import json
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from chaos.cli import cli
from chaos.errors import CannotRun
from chaos.records.plan import make_plan, make_rounds, read_plan
from chaos.records.record import read_record
from chaos.runner.preflight import check_plan, read_budgets, read_faults
from tests.chaos.factories import append
from tests.chaos.fake_hosts import FakeHosts


def test_the_same_seed_makes_the_same_plan() -> None:
    assert make_plan(7, 12, 30) == make_plan(7, 12, 30)
    assert make_plan(7, 12, 30) != make_plan(8, 12, 30)


def test_twelve_windows_kill_the_leader_six_times_and_all_others_twice() -> None:
    targets = Counter(step.target for step in make_plan(3, 12, 30).steps)
    assert targets == {"leader": 6, "standby": 2, "slave": 2, "router": 2}


def test_each_kind_runs_the_given_number_of_times_and_its_targets_take_turns() -> None:
    faults = (("kill", "leader"), ("kill", "router"), ("blackout", "leader"))
    steps = make_rounds(4, 3, 8, faults).steps
    assert Counter((step.kind, step.target) for step in steps) == dict(zip(faults, (2, 1, 3), strict=True))
    assert all(
        {one.kind, other.kind} == {"kill", "blackout"} for one, other in zip(steps[::2], steps[1::2], strict=True)
    )


def test_a_plan_can_be_read_from_its_file_and_from_a_report(tmp_path: Path) -> None:
    plan = make_plan(5, 4, 2.5)
    (tmp_path / "plan.json").write_text(plan.to_json())
    (tmp_path / "report.json").write_text(json.dumps({"verdict": "pass", "plan": json.loads(plan.to_json())}))
    assert read_plan(tmp_path / "plan.json") == plan
    assert read_plan(tmp_path / "report.json") == plan


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_plan_is_read_as_editors_save_it(tmp_path: Path, encoding: str) -> None:
    plan = make_plan(5, 4, 2.5)
    (tmp_path / "plan.json").write_text(plan.to_json(), encoding, newline="\r\n")
    assert read_plan(tmp_path / "plan.json") == plan


@pytest.mark.parametrize(
    "content",
    [
        *("", "[]", '{"steps": 3}', '{"seed": 1, "window_seconds": 1, "steps": [{}]}'),
        *(make_plan(5, 1, seconds).to_json() for seconds in (float("nan"), float("inf"), -1)),
        make_plan(5, 1, 2).to_json().replace("0.25", "NaN"),
        make_plan(5, 0, 2).to_json(),
    ],
)
def test_an_invalid_plan_is_refused_in_one_sentence(tmp_path: Path, content: str) -> None:
    (tmp_path / "plan.json").write_text(content)
    with pytest.raises(CannotRun, match="is not a plan"):
        read_plan(tmp_path / "plan.json")


@pytest.mark.parametrize(
    ("valid", "typo"), [("budgets_ms", "budget_ms"), ("seed", "Seed"), ("lasts", "last"), ("kill", "kil")]
)
@pytest.mark.parametrize("file", ["{}", '{{"verdict": "pass", "plan": {}}}'], ids=["plan", "report"])
def test_an_unknown_key_is_named_with_the_nearest_valid_one(tmp_path: Path, file: str, valid: str, typo: str) -> None:
    plan = replace(make_plan(5, 2, 2), budgets_ms={"kill": 200}).to_json()
    (tmp_path / "plan.json").write_text(file.format(f'"{typo}":'.join(plan.rsplit(f'"{valid}":', 1))))
    with pytest.raises(CannotRun, match=f"'{typo}'.*'{valid}'"):
        check_plan(FakeHosts(), read_plan(tmp_path / "plan.json"))


@pytest.mark.parametrize(
    ("kind", "stored"), [("drop-incoming", "deaf"), ("drop-outgoing", "mute"), ("throttle", "narrow")]
)
def test_plans_and_records_of_0_9_0_open_with_the_names_of_the_options(tmp_path: Path, kind: str, stored: str) -> None:
    step = {"kind": stored, "target": "available", "offset": 0.2, "choice": 0.5}
    old = {"seed": 5, "window_seconds": 2.5, "steps": [step], "budgets_ms": {stored: 200}}
    (tmp_path / "plan.json").write_text(json.dumps(old))
    over = {"t": 9, "e": "traffic over", "load": "--writers 1 --readers 3"}
    append(tmp_path / "run.jsonl", [{"t": 8, "e": "fault", "window": 1, "kind": stored, "target": "available"}, over])
    plan, record = read_plan(tmp_path / "plan.json"), read_record(tmp_path)
    found = [(one.kind, one.target) for one in (*plan.steps, *record.faults)]
    assert found == [(kind, "leader")] * 2 == [*read_faults(f"{kind}:leader")] * 2
    assert plan.budgets_ms == read_budgets([f"{kind}=200"]) == {kind: 200}
    assert record.load == "--writers 1 --crowd 3"
    assert kind in CliRunner().invoke(cli, ["faults"]).output.split()


@pytest.mark.parametrize(("text", "choice"), [("kill:available", "leader"), ("deaf", "drop-incoming")])
def test_an_unknown_name_of_a_fault_is_refused_with_the_choices(text: str, choice: str) -> None:
    with pytest.raises(CannotRun, match=f"there is no fault '{text}'.*{choice}"):
        read_faults(text)
