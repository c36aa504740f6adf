"""The folder in which a benchmark keeps the data of its clusters."""

import shutil
from pathlib import Path

from chaos.cannot_run import CannotRun

_MARKER = ".tinysns-bench"


def start_empty(folder: Path) -> None:
    """Create the folder, or empty the one of an earlier run. Raises CannotRun if it has other files."""
    if (folder / _MARKER).exists():
        shutil.rmtree(folder)
    folder.mkdir(parents=True, exist_ok=True)
    if any(folder.iterdir()):
        raise CannotRun(f"{folder} has files that no benchmark has marked; remove them, or choose another --output")
    (folder / _MARKER).touch()
