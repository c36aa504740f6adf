"""Creates all reports from the files of a run directory, even if the runner has crashed."""

import os
from pathlib import Path

from chaos import history
from chaos.cannot_run import CannotRun
from chaos.checks.verdict import Verdict, check_run
from chaos.plan import read_plan
from chaos.record import read_record
from chaos.report.contents import Run
from chaos.report.html import write_html
from chaos.report.json import write_json
from chaos.report.junit import write_junit


def build(folder: Path) -> tuple[Run, Verdict]:
    """Write report.json, junit.xml and report.html. Raises CannotRun if the files of the run are missing or damaged."""
    if not (folder / "plan.json").exists():
        raise CannotRun(f"{folder} is not a run directory: it has no plan.json")
    try:
        run = Run(folder, read_plan(folder / "plan.json"), read_record(folder), history.read_histories(folder))
    except (ValueError, KeyError) as e:
        raise CannotRun(f"the histories in {folder} are damaged: {e}") from e
    verdict = check_run(run.plan, run.record, run.seen)
    write_json(run, verdict)
    write_junit(run, verdict)
    write_html(run, verdict)
    return run, verdict


def publish(folder: Path) -> Path:
    """Let the link `latest` beside the run directory point to it. Return the path of the link."""
    latest, new = folder.parent / "latest", folder.parent / f".latest-{os.getpid()}"
    new.unlink(missing_ok=True)
    new.symlink_to(folder.name)
    new.replace(latest)
    return latest
