"""The one rule for paths on the control machine.

`~` and `$NAME` are expanded as a shell would, a relative path starts in the current directory, and spaces are allowed.
Releases up to 0.7.0 expanded neither, so they could leave backups in a directory whose name is `~` or `$HOME`.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path

SETTINGS = ("backup_folder", "collect_logs_folder", "pki_folder", "release_file", "restore_from")
_SAVED_FILES = {"backups": "????????T??????Z*", "logs": "all.log"}
_VARIABLE = re.compile(r"\$(?:\w+|\{[^}]*\})", re.ASCII)  # as in os.path.expandvars


def resolve(path: object) -> Path:
    """Return the absolute path. Symbolic links stay, because a CA folder is recognized by its name."""
    return Path(_expanded(path)).absolute()


def _expanded(path: object) -> str:
    return os.path.expanduser(os.path.expandvars(str(path)))


def problem(name: str, value: object) -> str:
    """Return "", or why the value is no path."""
    if name == "release_file" and not value:  # such as `release_file: no`
        return ""
    if isinstance(value, (bool, list, dict)) or value == "":
        return f"{name} is '{value}'; it must be a path on this machine."
    start = _expanded(value).partition("/")[0]
    if start.startswith(("~", "$")) and not os.path.exists(start):  # a file can have a name such as ~old.db
        return f"{name} is '{value}', but this machine does not know {start}; write the full path."
    return ""


def unset_variables(values: Mapping[str, object]) -> Iterator[str]:
    """Warn of each unset variable in a path that `problem` accepts. An error would cost the nightly backup."""
    for name, value in values.items():
        unset = [variable for variable in _VARIABLE.findall(str(value)) if _expanded(variable) == variable]
        for variable in [] if problem(name, value) else unset:
            yield (
                f"{name} contains {variable}, which is not set, so files go to a directory with that literal name."
                " Set the variable (also for cron), or write the full path."
            )


def stray_files(places: Iterable[Path], in_use: Collection[Path]) -> Iterator[str]:
    """Yield a sentence for each directory in `places` that has our files because its name was not expanded.

    A sentence has only full paths, because `rm -r ~` would delete the home directory. It has several lines,
    because Ansible then prints it as it is, and neither wraps it nor doubles its quotes.

    `in_use`: absolute paths without symbolic links. A directory that contains one is left out, because removing it
    would delete current files.
    """
    for stray in sorted({path for place in places for path in place.resolve().glob("[~$]*") if not path.is_symlink()}):
        if any(folder.is_relative_to(stray) for folder in in_use):
            continue
        for kind, pattern in _SAVED_FILES.items():
            for folder in sorted({file.parent for file in stray.rglob(pattern)}):
                yield (
                    f"These {kind} are in a directory whose name was not expanded:\n  {shlex.quote(str(folder))}\n"
                    "Move them out, and then remove the following directory by its full path, with the quotes, because"
                    f" a shell takes its name alone for another directory:\n  {shlex.quote(str(stray))}"
                )
