"""The table of planted bugs covers the report."""

from pathlib import Path

from chaos.report.contents import Run
from chaos.report.guarantees import checks
from tests.chaos.factories import PLAN, RECORD, SEEN
from tests.chaos.planted.table import CASES


def test_each_claim_of_the_report_has_a_planted_bug_and_each_bug_a_claim(tmp_path: Path) -> None:
    lines = [check.title for check in checks(Run(tmp_path, PLAN, RECORD, SEEN))]
    claims = {(line, half.removesuffix(",")) for line in lines for half in line.split(" and ")}
    planted = {(case.line, case.claim) for case in CASES}
    assert not claims - planted, "add a bug for each of these claims to table.py, or delete the claim"
    assert not planted - claims, "table.py names claims that the report does not make"
