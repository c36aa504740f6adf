"""The labs of the tests. Each has its own name and state, and borrows only the root file systems of the usual lab.

scripts/run_tests runs this file with `build`, which shows the progress of building them, and with `purge`, which
removes the labs of tests that were killed.
"""

import fcntl
import itertools
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

from tinylab import commands, image, lock, machine, settings

from tests.ansible.playbook import REPOSITORY, play

_COMMAND_SECONDS = 600.0
_USUAL = settings.from_environment({"LAB_APT": os.environ.get("LAB_APT", "")})
# Hosts need not be alike. One with another Python is enough, because it must compile each release.
SUITES = ("bookworm", "trixie", "bookworm", "bookworm")
_CLAIMS = Path("/run/tinysns-lab-tests")  # a file for each lab, which its test process locks
_SAVED_FOLDERS = ("hosts", "pki")


def build_root_file_systems(suites: Sequence[str] = SUITES) -> None:
    with lock.exclusive(_USUAL):
        commands.build(_USUAL, (image.default_suite(_USUAL), *suites))


def environment(prefix: str, **own: str) -> dict[str, str]:
    """Return the environment in which `lab/hosts` and the lab's inventories mean the lab of this name.

    It names no inventory: that could be one of real hosts. `own`: more LAB_ variables.
    """
    dropped = {name for name in os.environ if name.startswith("LAB_") and name != "LAB_APT"} | {"ANSIBLE_INVENTORY"}
    inherited = {name: value for name, value in os.environ.items() if name not in dropped}
    return inherited | {"LAB_BASE": str(_USUAL.base), "LAB_PREFIX": prefix} | own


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


class Lab:
    """The lab of one process of pytest. It deploys once and saves the hosts, so that tests need not undo changes."""

    def __init__(self, prefix: str) -> None:
        self.environment = environment(prefix)
        self.is_as_deployed = False
        self.settings = settings.from_environment(self.environment)
        self._saved = self.settings.state / "saved"
        self.run = partial(checked, self.environment)

    def create(self, count: int, *, alike: bool = False) -> None:
        """Replace the hosts by new ones, on which nothing is deployed."""
        self.is_as_deployed = False
        self.run("down")
        self.run("up", "--hosts", str(count), *(() if alike else ("--suites", ",".join(SUITES))))

    def deploy(self) -> None:
        """Provide four hosts as deploy.yml leaves them. Their processes may still be starting."""
        if self.is_as_deployed:
            return
        if self._saved.exists():
            self._restore()
        else:
            self.create(settings.DEFAULT_HOSTS)
            play("deploy.yml", environment=self.environment).succeeded()
            self._save()
        self.run("up")
        self.is_as_deployed = True

    def _save(self) -> None:
        with ThreadPoolExecutor(settings.DEFAULT_HOSTS) as threads:
            list(threads.map(partial(machine.shut_down, self.settings), self.settings.hosts[: settings.DEFAULT_HOSTS]))
        new = self._saved.with_suffix(".new")
        new.mkdir(exist_ok=True)
        _copy(self.settings.state, new)
        new.rename(self._saved)

    def _restore(self) -> None:
        self.run("down")
        _copy(self._saved, self.settings.state)


def _copy(source: Path, target: Path) -> None:
    """Unlike shutil, `cp` keeps owners, the attributes of overlays, and the holes of disk images."""
    subprocess.run(("cp", "--archive", *(source / name for name in _SAVED_FOLDERS), target), check=True)


@contextmanager
def owned(prefix: str) -> Iterator[None]:
    """Reserve the lab of this name. Purge it before and after. Raises BlockingIOError if it is in use."""
    _CLAIMS.mkdir(exist_ok=True)
    with open(_CLAIMS / prefix, "w") as claim:
        fcntl.flock(claim, fcntl.LOCK_EX | fcntl.LOCK_NB)
        _purge(prefix)
        try:
            yield
        finally:
            _purge(prefix)


@contextmanager
def unused_lab() -> Iterator[Lab]:
    with ExitStack() as stack:
        for number in itertools.count(1):
            with suppress(BlockingIOError):
                stack.enter_context(owned(f"labtest{number}"))
                break
        yield Lab(f"labtest{number}")


def purge_abandoned_labs() -> None:
    for claim in _CLAIMS.glob("*"):
        with suppress(BlockingIOError), owned(claim.name):
            pass


def _purge(prefix: str) -> None:
    state = settings.from_environment(environment(prefix)).state
    if state.exists():
        for saved in state.glob("saved*"):
            shutil.rmtree(saved)
        checked(environment(prefix), "purge")


if __name__ == "__main__":
    {"build": build_root_file_systems, "purge": purge_abandoned_labs}[sys.argv[1]]()
