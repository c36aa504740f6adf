"""A user without root, who starts with a copy of the checkout in an empty home folder, and pastes commands."""

import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.docs.pages import ROOT

_MEMBER = "src/raftnode.abi3.so"  # copied, so that `make play` need not compile it
_NOT_SOURCES = shutil.ignore_patterns("__pycache__", "target", "node_modules", "*.egg-info", "pki")
_OWN_SETTINGS = re.compile(r"SNS_|GRPC_VERBOSITY|GRPC_ENABLE|XDG_|PYTHON|VIRTUAL_ENV|MAKE|MFLAGS|UV_CACHE|TMPDIR")


class Program:
    """A command that runs in a terminal of its own."""

    def __init__(self, process: "subprocess.Popen[str]") -> None:
        assert process.stdin is not None
        assert process.stdout is not None
        self.process, self.input, self._output = process, process.stdin, process.stdout

    def read_until(self, ending: str) -> list[str]:
        """Return the next lines, up to the first that ends with this text."""
        lines = []
        for line in self._output:
            lines.append(line.rstrip("\n"))
            if lines[-1].endswith(ending):
                return lines
        raise AssertionError(f"it has ended without {ending!r}:\n" + "\n".join(lines))


class Newcomer:
    """If the tests run as root, the newcomer has a user id of its own, without an entry in /etc/passwd.

    `prelude`: shell commands that each terminal starts with. `replacements`: of text in all commands and programs.
    """

    def __init__(self, home: Path) -> None:
        self.home, self.checkout = home, home / "tinysns"
        self.prelude, self.replacements = "", dict[str, str]()
        self._user = 50_000 + secrets.randbelow(10_000) if os.getuid() == 0 else None
        self._environment = {name: value for name, value in os.environ.items() if not _OWN_SETTINGS.match(name)}
        folders = [folder for folder in os.get_exec_path() if Path(folder) != Path(sys.executable).parent]
        self._environment |= {"HOME": str(home), "PATH": os.pathsep.join(folders)}
        self._environment |= _registries()
        shutil.copytree(ROOT, self.checkout, symlinks=True, ignore=_not_copied)
        assert (self.checkout / _MEMBER).exists(), "run `make setup-test`"
        if self._user:
            subprocess.run(("chown", "-R", f"{self._user}:{self._user}", home), check=True)

    def paste(self, block: str) -> str:
        """Run the commands, which must succeed, and return their output."""
        with self.running(block) as program:
            output, _ = program.process.communicate()
        assert program.process.returncode == 0, f"{block}\n{output}"
        return output

    def save(self, name: str, source: str) -> None:
        self.paste(f"cat >{name} <<'END'\n{source}END\n")

    @contextmanager
    def running(self, block: str) -> Iterator[Program]:
        """Start the commands. Kill them at the end of the block, or when the tests end."""
        for old, new in self.replacements.items():
            block = block.replace(old, new)
        as_user = ("--reuid", str(self._user), "--regid", str(self._user), "--clear-groups") if self._user else ()
        script = f"trap 'kill -KILL 0' TERM; (set -eo pipefail; {self.prelude}\n{block}\n) <&0 & wait $!"
        with subprocess.Popen(
            ("setpriv", *as_user, "--pdeathsig", "TERM", "bash", "-c", script),
            cwd=self.checkout,
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        ) as process:
            try:
                yield Program(process)
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def newcomer() -> Iterator[Newcomer]:
    with tempfile.TemporaryDirectory(prefix="tinysns-home-") as home:  # others cannot enter the folders of pytest
        yield Newcomer(Path(home))


def _not_copied(folder: str, names: list[str]) -> set[str]:
    made_here = {".git", ".venv", "build"} | {name for name in names if name.endswith("_cache")}
    return _NOT_SOURCES(folder, names) | (made_here if Path(folder) == ROOT else set())


def _registries() -> dict[str, str]:
    """Return the variables for the package registries of this machine, whose settings can be in the home folder."""
    questions = {
        "PIP_INDEX_URL": (sys.executable, "-m", "pip", "config", "get", "global.index-url"),
        "npm_config_registry": ("npm", "config", "get", "registry"),
    }
    answers = {name: subprocess.run(command, capture_output=True, text=True) for name, command in questions.items()}
    return {name: os.environ.get(name) or done.stdout.strip() for name, done in answers.items() if not done.returncode}
