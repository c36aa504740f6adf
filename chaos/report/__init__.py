"""Creates all reports from the files of a run directory, even if the runner has crashed."""

import os
from pathlib import Path

from chaos import history
from chaos.cannot_run import CannotRun
from chaos.plan import read_plan
from chaos.record import read_record
from chaos.report.contents import Run
from chaos.report.html import write_html
from chaos.report.json import write_json
from chaos.report.junit import write_junit


def build(folder: Path) -> Run:
    """Write report.json, junit.xml and report.html. Raises CannotRun if the files of the run are missing or damaged."""
    if not (folder / "plan.json").exists():
        raise CannotRun(f"{folder} is not a run directory: it has no plan.json")
    try:
        run = Run(folder, read_plan(folder / "plan.json"), read_record(folder), history.read_histories(folder))
    except (ValueError, KeyError) as e:
        raise CannotRun(f"the histories in {folder} are damaged: {e}") from e
    write_json(run)
    write_junit(run)
    write_html(run)
    return run


def publish(folder: Path) -> None:
    """Let the link `latest` beside the run directory point to it."""
    latest, new = folder.parent / "latest", folder.parent / f".latest-{os.getpid()}"
    new.unlink(missing_ok=True)
    new.symlink_to(folder.name)
    new.replace(latest)
