"""Writes junit.xml, the report for CI servers: one test for each fault, guarantee and budget, and one for the run."""

from collections.abc import Iterator

from junitparser import Error, Failure, JUnitXml, Skipped, TestCase, TestSuite

from chaos.checks.verdict import Word
from chaos.measures.budgets import BudgetResult
from chaos.measures.waits import Client
from chaos.records.text import readable
from chaos.report.contents import Run
from chaos.report.guarantees import checks
from chaos.report.tables import budget_line


def write_junit(run: Run) -> None:
    """Write junit.xml. A run without a verdict is an error, not a failure."""
    suite, xml = TestSuite("chaos"), JUnitXml()
    suite.add_testcases(list(_cases(run)))
    xml.add_testsuite(suite)
    xml.write(str(run.folder / "junit.xml"), pretty=True)


def _cases(run: Run) -> Iterator[TestCase]:
    verdict = run.verdict
    for checked in verdict.faults:
        entry, skip = run.entry(checked), "" if checked.is_measured else "its records are incomplete"
        name = f"window {entry.window}: {entry.name}"
        case = _case(name, "chaos.faults", failure=checked.fault.problem, skip=skip, output=str(entry))
        case.time = round(checked.cost_ms.get(Client.WRITES, 0)) / 1000
        yield case
    for check in checks(run):
        skip = "" if check.looked_at else f"this check needs {check.needs}"
        yield _case(check.name, "chaos.checks", failure=check.problem, skip=skip)
    for budget in (one for one in verdict.budgets if one.limit_ms):
        skip = "no fault of this kind was measured" if budget.result is BudgetResult.NOT_CHECKED else ""
        failure, output = "; ".join(budget.problems), f"{budget.result}: {budget_line(budget)}"
        yield _case(f"budget of {budget.kind}", "chaos.budgets", failure=failure, skip=skip, output=output)
    if verdict.word is Word.NO_VERDICT:
        yield _case("verdict", "chaos", error="; ".join(verdict.reasons) or verdict.word)
    else:
        yield _case("verdict", "chaos", failure="; ".join(verdict.reasons))


def _case(name: str, group: str, *, failure: str = "", error: str = "", skip: str = "", output: str = "") -> TestCase:
    """Return a test with the first result that has a reason. Without any, it has passed."""
    case = TestCase(readable(name), group)
    if failure or error or skip:
        reason = readable(failure or error or skip)
        result = (Failure if failure else Error if error else Skipped)(reason)
        result.text = reason  # Jenkins shows the attribute `message`, and GitLab the text
        case.result = [result]
    if output:
        case.system_out = readable(output)
    return case
