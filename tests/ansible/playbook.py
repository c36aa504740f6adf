"""Runs a playbook as a person would, and reads from its output what a person would read."""

import os
import re
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
BIN = Path(sys.executable).parent
OTHER_ANSIBLE = "TEST_ANSIBLE_BIN"  # this variable can name another folder with ansible-playbook

_FAILURE = re.compile(r"^(?:fatal:|failed:|ERROR!).*(?:\n .*)*", re.MULTILINE)  # before Ansible 2.19
_RECAP = re.compile(r"^(\S+)\s+: ok=\d+\s+changed=(\d+)\s+unreachable=(\d+)\s+failed=(\d+)", re.MULTILINE)


@dataclass(frozen=True)
class Outcome:
    """The result of one run."""

    status: int
    output: str

    def succeeded(self) -> "Outcome":
        """Fail the test unless the playbook has succeeded."""
        assert self.status == 0, self.output
        return self

    @property
    def prose(self) -> str:
        """The output without its line breaks, which fall anywhere in a long message."""
        return " ".join(self.output.split())

    @property
    def errors(self) -> str:
        """The error messages, without the lines of source code that Ansible quotes."""
        lines = [line for line in self.output.splitlines() if line.startswith("[ERROR]")]
        return "\n".join(lines or (" ".join(text.split()) for text in _FAILURE.findall(self.output)))

    @property
    def changed(self) -> dict[str, int]:
        """How many tasks changed something, by host; hosts without a change are left out."""
        return {host: int(changed) for host, changed, _, _ in _RECAP.findall(self.output) if changed != "0"}

    @property
    def hosts(self) -> set[str]:
        """The hosts that any task ran for."""
        return {host for host, *_ in _RECAP.findall(self.output)}


def play(
    playbook: str,
    *arguments: str,
    seconds: float = 1800,
    folder: Path = REPOSITORY,
    environment: Mapping[str, str] = os.environ,
    programs: Path | None = None,
) -> Outcome:
    """Runs it in `folder`, without a terminal; `seconds` is its deadline, and `programs` has ansible-playbook."""
    programs = programs or Path(os.environ.get(OTHER_ANSIBLE, BIN))
    command = [str(programs / "ansible-playbook"), playbook, *arguments]
    own = {"ANSIBLE_NOCOLOR": "1", "ANSIBLE_FORCE_COLOR": "0"}
    if folder == REPOSITORY:
        own["ANSIBLE_CONFIG"] = str(REPOSITORY / "ansible.cfg")
    done = subprocess.run(
        command, cwd=folder, env={**environment, **own}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, text=True, timeout=seconds, check=False,
    )  # fmt: skip
    return Outcome(done.returncode, done.stdout)
