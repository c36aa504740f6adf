"""Every format of the report shows each budget with its limit, the measured value and the result."""

import dataclasses
import json
import re
from pathlib import Path
from typing import Any, NamedTuple
from xml.etree import ElementTree

import pytest
from click.testing import CliRunner

from chaos.cli import cli
from tests.chaos.factories import PLAN, write_run

pytestmark = [pytest.mark.seconds, pytest.mark.usefixtures("empty_picture")]


class Reports(NamedTuple):
    status: int
    printed: str
    report: dict[str, Any]
    rows: list[list[str]]  # of the page's table of budgets
    cases: dict[str, ElementTree.Element]  # of junit.xml


def reports(folder: Path, **budgets_ms: float) -> Reports:
    """Report two kills with gaps of 5 ms, of which the machine explains 2.5 ms in window 1 and 0.8 ms in window 2."""
    folder = folder / "run"
    folder.mkdir()
    write_run(folder)
    (folder / "plan.json").write_text(dataclasses.replace(PLAN, budgets_ms=budgets_ms).to_json())
    lines = map(json.loads, (folder / "run.jsonl").read_text().splitlines())
    delayed = (x | {"bare_ms": (2.5, 0.8)[x["window"] - 1]} if x["e"] == "fault" else x for x in lines)
    (folder / "run.jsonl").write_text("".join(json.dumps(line) + "\n" for line in delayed))
    done = CliRunner().invoke(cli, ["report", str(folder)])
    table = (folder / "report.html").read_text().partition('id="budgets"')[2].partition("</table>")[0]
    rows = [re.findall(r"<td.*?</td>", row) for row in table.split("<tr>")[2:]]
    cases = ElementTree.parse(folder / "junit.xml").findall(".//testcase[@classname='chaos.budgets']")
    return Reports(
        done.exit_code,
        done.output,
        json.loads((folder / "report.json").read_text()),
        [[re.sub("<.*?>", "", cell) for cell in row] for row in rows],
        {case.attrib["name"]: case for case in cases},
    )


def test_a_run_without_a_budget_shows_the_value_for_one(tmp_path: Path) -> None:
    found = reports(tmp_path)
    assert "--budget: kill=5." in found.printed
    assert found.rows == [["kill", "\N{EN DASH}", "5", "no limit", "window 2, kill of slave on h1"]]
    assert found.report["budgets"] == [
        {"kind": "kill", "limit_ms": None, "measured_ms": 5, "window": 2, "result": "no limit"}
    ]
    assert [fault["net_gap_ms"] for fault in found.report["faults"]] == [3, 5]
    assert (found.status, found.cases, found.report["warning"]) == (0, {}, "")


@pytest.mark.parametrize(("limit_ms", "result", "status"), [(5, "held", 0), (4, "exceeded", 2)])
def test_the_shown_value_is_the_smallest_budget_that_holds(
    tmp_path: Path, limit_ms: int, result: str, status: int
) -> None:
    found = reports(tmp_path, kill=limit_ms)
    line = f"budget of kill: limit {limit_ms} ms, measured 5 ms in window 2, kill of slave on h1"
    assert found.status == status
    assert f"{result}  {line}" in found.printed
    assert "downtime" in found.printed.partition("net gap")[2]
    assert found.rows == [["kill", str(limit_ms), "5", result, "window 2, kill of slave on h1"]]
    assert found.report["budgets"] == [
        {"kind": "kill", "limit_ms": limit_ms, "measured_ms": 5, "window": 2, "result": result}
    ]
    assert [re.findall(r"(\d+) ms", reason) for reason in found.report["reasons"]] == ([["5", "4"]] if status else [])
    case = found.cases["budget of kill"]
    assert case.findtext("system-out") == f"{result}: {line}"
    assert (case.find("failure") is not None) == bool(status)


def test_a_budget_that_cannot_be_exceeded_gets_a_warning_and_changes_no_verdict(tmp_path: Path) -> None:
    found = reports(tmp_path, **{"drop-incoming": 1}, kill=0)
    assert found.status == 0
    assert re.search(r"drop-incoming matches no fault.* kill is 0", found.report["warning"])
    assert found.report["warning"] in found.printed
    assert [(row[0], row[3]) for row in found.rows] == [("drop-incoming", "not checked"), ("kill", "no limit")]
    assert [name for name, case in found.cases.items() if case.find("skipped") is not None] == [
        "budget of drop-incoming"
    ]
