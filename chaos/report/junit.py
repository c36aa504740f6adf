"""Writes junit.xml, the report for CI servers: one test for each fault, guarantee and budget, and one for the run."""

from junitparser import Error, Failure, JUnitXml, Skipped, TestCase, TestSuite

from chaos.checks.verdict import Word
from chaos.measures.budgets import BudgetResult
from chaos.measures.waits import Client
from chaos.report.contents import Run
from chaos.report.guarantees import checks
from chaos.report.tables import budget_line


def write_junit(run: Run) -> None:
    """Write junit.xml. A run without a verdict is an error, not a failure."""
    verdict, suite = run.verdict, TestSuite("chaos")
    for checked in verdict.faults:
        fault = checked.fault
        case = TestCase(f"window {fault.window}: {fault.label} on {fault.host}", "chaos.faults")
        case.time = checked.gaps_ms.get(Client.WRITES, 0) / 1000
        if fault.problem:
            case.result = [Failure(fault.problem)]
        elif not checked.is_measured:
            case.result = [Skipped("its records are incomplete")]
        suite.add_testcase(case)
    for check in checks(run):
        case = TestCase(check.name, "chaos.checks")
        if check.problem:
            case.result = [Failure(check.problem)]
        elif not check.looked_at:
            case.result = [Skipped(f"this check needs {check.needs}")]
        suite.add_testcase(case)
    for budget in (one for one in verdict.budgets if one.limit_ms):
        case = TestCase(f"budget of {budget.kind}", "chaos.budgets")
        case.system_out = f"{budget.result}: {budget_line(budget)}"
        if budget.problems:
            case.result = [Failure("; ".join(budget.problems))]
        elif budget.result is BudgetResult.NOT_CHECKED:
            case.result = [Skipped("no fault of this kind was measured")]
        suite.add_testcase(case)
    whole = TestCase("verdict", "chaos")
    if verdict.word in (Word.FAIL, Word.TOO_SLOW):
        whole.result = [Failure("; ".join(verdict.reasons))]
    elif verdict.word is Word.NO_VERDICT:
        whole.result = [Error("; ".join(verdict.reasons))]
    suite.add_testcase(whole)
    xml = JUnitXml()
    xml.add_testsuite(suite)
    xml.write(str(run.folder / "junit.xml"), pretty=True)
