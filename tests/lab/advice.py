"""Ask `sns why` on a host, and follow its advice as an operator would."""

import json
import re
from dataclasses import dataclass

from tests.ansible.playbook import Outcome, play
from tests.lab.service import run, ssh_to, wait_until
from tinysns.domain.back_off import OPERATOR_BACK_OFF_SECONDS
from tinysns.domain.problems import Code

RECOVERY_SECONDS = 2 * OPERATOR_BACK_OFF_SECONDS[-1]  # the longest back-off, and a start on a busy machine

_BY_ITSELF = "; then it recovers by itself"
_SHOWS = re.compile(r"(sudo )?(dmesg|du|findmnt|ip(?! link set)|nft list|ss|systemctl cat)\b")


@dataclass(frozen=True)
class Step:
    """The advice for one cause."""

    host: str
    cause: str
    text: str

    def look(self) -> str:
        """Run the commands that only show something, and return their output. A container may not use dmesg."""
        shown = filter(_SHOWS.match, self._commands())
        return "".join(run(*ssh_to(self.host), command, check=command != "sudo dmesg") for command in shown)

    def repair(self, chosen: str = "") -> None:
        """Run the other commands. `chosen`: a pattern for those that apply, if the step has alternatives."""
        for command in self._commands():
            if not _SHOWS.match(command) and re.search(chosen, command):
                run(*ssh_to(self.host), command)

    def play(self, *arguments: str) -> Outcome:
        return play(*playbook_in(self.text), *arguments)

    def _commands(self) -> list[str]:
        """Leave out the restart that only shortens the wait."""
        return re.findall(r"`(.*?)`", self.text.partition(_BY_ITSELF)[0])


def playbook_in(text: str) -> list[str]:
    """Return the arguments of the first ansible-playbook in this text."""
    found = re.search(r"ansible-playbook (\S+\.yml(?: -e \w+=\w+)*)", text)
    assert found, text
    return found[1].split()


def diagnosed(host: str, code: Code, cause: str = "") -> Step:
    """Wait until `sns why` reports this code, with a cause that matches the pattern."""
    outputs: list[str] = []
    steps: list[Step] = []

    def is_reported() -> bool:
        outputs.append(run(*ssh_to(host), "sns why --json", check=False))
        lines = json.loads(outputs[-1]) if outputs[-1].startswith("[") else []
        columns = ([text for key, text in lines if key == wanted] for wanted in ("code", "cause", "next"))
        for its_code, its_cause, text in zip(*columns, strict=True):
            if its_code == code and re.search(cause, its_cause):
                steps.append(Step(host, its_cause, text))
        return bool(steps)

    wait_until(is_reported, lambda: f"`sns why` on {host} should report {code}, but prints {outputs[-1]}", seconds=60)
    print(f"{host}: {steps[0].cause}\n  {steps[0].text}")
    return steps[0]
