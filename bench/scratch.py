"""What a benchmark needs from this machine: a folder for the data of its clusters, and file descriptors."""

import resource
import shutil
from pathlib import Path

from chaos.errors import CannotRun

_MARKER = ".tinysns-bench"


def start_empty(folder: Path) -> None:
    """Create the folder, or empty the one of an earlier run. Raises CannotRun if it has other files."""
    if (folder / _MARKER).exists():
        shutil.rmtree(folder)
    folder.mkdir(parents=True, exist_ok=True)
    if any(folder.iterdir()):
        raise CannotRun(f"{folder} has files that no benchmark has marked; remove them, or choose another --output")
    (folder / _MARKER).touch()


def allow_descriptors() -> None:
    """Raise the limit of open files for all processes of the run."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
