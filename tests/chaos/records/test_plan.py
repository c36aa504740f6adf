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
from chaos.runner.preflight import read_budgets, read_faults


def test_the_same_seed_makes_the_same_plan() -> None:
    assert make_plan(7, 12, 30) == make_plan(7, 12, 30)
    assert make_plan(7, 12, 30) != make_plan(8, 12, 30)


def test_twelve_windows_kill_the_leader_six_times_and_all_others_twice() -> None:
    targets = Counter(step.target for step in make_plan(3, 12, 30).steps)
    assert targets == {"available": 6, "standby": 2, "slave": 2, "router": 2}


def test_each_kind_runs_the_given_number_of_times_and_its_targets_take_turns() -> None:
    faults = (("kill", "available"), ("kill", "router"), ("blackout", "available"))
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


def test_a_plan_may_call_its_target_leader(tmp_path: Path) -> None:
    plan = make_plan(5, 4, 2.5)
    (tmp_path / "plan.json").write_text(plan.to_json().replace('"available"', '"leader"'))
    assert read_plan(tmp_path / "plan.json") == plan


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
    ],
)
def test_an_invalid_plan_is_refused_in_one_sentence(tmp_path: Path, content: str) -> None:
    (tmp_path / "plan.json").write_text(content)
    with pytest.raises(CannotRun, match="is not a plan"):
        read_plan(tmp_path / "plan.json")


@pytest.mark.parametrize(
    ("plain", "stored"), [("drop-incoming", "deaf"), ("drop-outgoing", "mute"), ("throttle", "narrow")]
)
def test_people_read_the_plain_name_of_a_fault_and_files_keep_the_other(
    tmp_path: Path, plain: str, stored: str
) -> None:
    faults = read_faults(f"{plain}:leader")
    assert faults == read_faults(f"{stored}:leader") == ((stored, "available"),)
    assert read_budgets([f"{plain}=200"]) == read_budgets([f"{stored}=200"]) == {stored: 200}
    plan = replace(make_plan(5, 1, 2.5, faults), budgets_ms={stored: 200})
    assert str(plan.steps[0]) == f"{plain} of leader"
    assert json.loads(plan.to_json())["steps"][0]["kind"] == stored
    (tmp_path / "plan.json").write_text(plan.to_json().replace(stored, plain))
    assert read_plan(tmp_path / "plan.json") == plan
    listed = CliRunner().invoke(cli, ["faults"]).output.split()
    assert plain in listed
    assert stored not in listed
