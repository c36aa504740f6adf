"""The commands of the README work in their order for a user with sudo, and leave no file of root in the checkout."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from tests import pythons
from tests.docs.pages import blocks
from tests.setup import laptop
from tests.setup.laptop import Laptop

pytestmark = [pytest.mark.lab, pytest.mark.downloads, pytest.mark.git, pytest.mark.timeout(5400)]

DEMO, TEST = blocks("README.md")[0].splitlines()
LAB_COMMANDS = re.findall(r"(?m)^\$ (.*)", "".join(blocks("README.md", ("console",))))
LOCAL = "Ansible and SSH were not used"
SHORT = "WINDOWS=2"
# On Ubuntu, apt trusts no key of Debian.
LIKE_UBUNTU = """
printf 'ID=ubuntu\\nID_LIKE=debian\\nVERSION_ID="24.04"\\nVERSION_CODENAME=noble\\n' >/usr/lib/os-release
rm -f /etc/apt/trusted.gpg.d/debian-*
"""


def paste(machine: Laptop, command: str) -> str:
    output = machine.type(command)
    assert machine.as_root(f"find '{laptop.CHECKOUT}' ! -user {laptop.USER}") == "", f"`{command}` has left these"
    return output


def check_report(machine: Laptop, *, of_lab: bool) -> None:
    folder = machine.checkout / "build/chaos/latest"
    report = json.loads((folder / "report.json").read_text())
    assert (report["verdict"], report["hosts"], report["lost"]) == ("pass", 4, 0)
    assert (LOCAL not in (folder / "report.html").read_text()) == of_lab


def test_the_commands_of_the_readme_work_on_a_users_machine(tmp_path: Path, step: Callable[[str], None]) -> None:
    step("build and boot the machine")
    with laptop.running(tmp_path / "root") as machine:
        assert machine.type("sudo sh -c umask") == "0077\n"

        step(DEMO)
        log_in, remove = re.findall(r"sudo lab/hosts .*", paste(machine, DEMO))[-2:]
        check_report(machine, of_lab=True)
        assert machine.type(".venv/bin/python -V").startswith(f"Python {pythons.NEWEST}.")

        step(TEST)
        assert re.search(r"(?m)^\d+ passed, 0 failed", paste(machine, TEST))

        for command in LAB_COMMANDS:
            step(command)
            paste(machine, command)
        check_report(machine, of_lab=True)
        paste(machine, "sudo .venv/bin/ansible-playbook playbooks/collect_logs.yml")

        step("reboot a host, and remove the lab")
        machine.type(f"{log_in} 'sudo touch /run/before && sudo systemd-run --on-active=1 reboot'")
        machine.type(f'timeout 300 sh -c "until {log_in} test ! -e /run/before; do sleep 1; done"')
        paste(machine, remove)
        assert machine.as_root("systemctl list-units --no-legend 'tinysns*'; ls /run/netns") == ""

        step("as Ubuntu, from a new environment: first without sudo, then with it")
        machine.as_root(LIKE_UBUNTU)
        machine.type("rm -r .venv")
        paste(machine, f"make demo {SHORT}")
        check_report(machine, of_lab=False)
        paste(machine, f"sudo make demo {SHORT}")
        check_report(machine, of_lab=True)
        assert "ID=debian" in machine.type(f"{log_in} cat /etc/os-release").splitlines()
        paste(machine, remove)
        paste(machine, "make test-quick")
