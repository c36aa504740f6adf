"""A lab for one test file, with its own name and state, so that it does not disturb the usual lab."""

import os
import subprocess
from pathlib import Path

from tinylab import image, settings

REPOSITORY = Path(__file__).resolve().parents[2]
_COMMAND_SECONDS = 600.0  # a first build of the root file system included


def environment(prefix: str, **own: str) -> dict[str, str]:
    """The environment in which `lab/hosts` and the lab's inventories mean the lab of this name.

    It borrows the usual lab's root file system if that is built, else it builds its own. `own`: more LAB_ variables.
    """
    usual = settings.from_environment({})
    borrowed = {"LAB_BASE": str(usual.base)} if image.is_built(usual.base) else {}
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("LAB_") or name == "LAB_APT"}
    return inherited | borrowed | {"LAB_PREFIX": prefix} | own


def suites() -> list[str]:
    """For `lab/hosts up`: two of them in turn, if the usual lab has built both, for hosts need not be alike."""
    base = settings.from_environment({}).base
    return ["--suites", "bookworm,trixie"] if image.is_built(base.with_name(f"{base.name}-trixie")) else []


def hosts(
    environment: dict[str, str], *arguments: str, repository: Path = REPOSITORY, seconds: float = _COMMAND_SECONDS
) -> subprocess.CompletedProcess[str]:
    """Run lab/hosts without a terminal. It may fail."""
    return subprocess.run(
        [repository / "lab/hosts", *arguments],
        cwd=repository,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=seconds,
        check=False,
    )


def checked(environment: dict[str, str], *arguments: str) -> str:
    """Run lab/hosts, which must succeed, and return its output."""
    done = hosts(environment, *arguments)
    assert done.returncode == 0, f"lab/hosts {' '.join(arguments)}: {done.stdout}{done.stderr}"
    return done.stdout
