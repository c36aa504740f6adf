"""A finished measurement: its files, and the stamp that says how, when and where it was made."""

import json
import shutil
from dataclasses import dataclass, replace
from datetime import date
from pathlib import Path
from typing import Any

import msgspec

from bench.results import Results
from chaos.checks.verdict import Word
from chaos.errors import CannotRun
from chaos.report.rendering import machine
from chaos.runner.run import revision
from tinysns import __version__

KEPT = Path("build/figures")
_STAMP = "stamp.json"


@dataclass(frozen=True, slots=True)
class Stamp:
    command: str
    day: str
    version: str
    commit: str
    machine: str

    @property
    def heading(self) -> str:
        """The first lines of a table: the command as a code block, and where it ran."""
        return f"    {self.command}\n\n*Version {self.version}, commit {self.commit}, on {self.machine}.*"


def stamp_now(command: str) -> Stamp:
    return Stamp(command, str(date.today()), __version__, revision() or "unknown", machine())


@dataclass(frozen=True, slots=True)
class Result:
    file: Path
    content: dict[str, Any]  # of the JSON file
    stamp: Stamp

    @property
    def results(self) -> Results:
        """The measures of a benchmark. Raises msgspec.ValidationError."""
        return Results.of_json(self.content)


def keep(part: str, files: list[Path], stamp: Stamp) -> Path:
    """Copy the files of a measurement to the folder of its part, because later ones overwrite them. Return it."""
    folder = KEPT / part
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for file in files:
        if file.is_dir():
            shutil.copytree(file, folder, dirs_exist_ok=True)
        else:
            shutil.copy(file, folder)
    (folder / _STAMP).write_bytes(msgspec.json.encode(stamp))
    return folder


def read_result(path: Path, name: str, command: str) -> Result:
    """Read the file `name`, given by its path or its folder. Raises CannotRun.

    A result without a stamp counts as one of this checkout and machine, and of `command` with its own options.
    """
    file = path / name if path.is_dir() else path
    try:
        content = msgspec.json.decode(file.read_bytes(), type=dict[str, Any])
    except (OSError, ValueError, msgspec.MsgspecError) as e:
        raise CannotRun(f"cannot read {file} ({e}); pass the {name} of a finished run") from e
    if ("verdict" in content) != (name == "report.json"):
        raise CannotRun(f"{file} is not a {name}")
    if content.get("verdict") == Word.FAIL:
        raise CannotRun(f"the run of {file} has failed, so its figures are invalid")
    if content.get("too_busy"):
        raise CannotRun(f"the run of {file} has no valid figures. {content['warning']}")
    if (kept := file.with_name(_STAMP)).exists():
        return Result(file, content, Stamp(**json.loads(kept.read_text())))
    return Result(file, content, _derive_stamp(file, content, command))


def _derive_stamp(file: Path, content: dict[str, Any], command: str) -> Stamp:
    """Return the stamp of a result that `make figures` did not measure, from what the result says about itself."""
    stamp = stamp_now(command)
    if "verdict" in content:  # the report of a chaos run
        lab = "" if "--local" in content["command"] else "lab/hosts exec "
        return replace(
            stamp,
            command=f"{lab}.venv/bin/{content['command']}",
            day=content["started"][:10],
            version=content.get("release") or stamp.version,
            commit=content["revision"] or "unknown",
        )
    if content.get("options"):
        command = f'{command} BENCH="{content["options"]}"'
    return replace(stamp, command=command, day=str(date.fromtimestamp(file.stat().st_mtime)))
