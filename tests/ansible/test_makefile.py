"""Make targets pass on your options, and give Ansible a locale that works."""

import os
import subprocess

import pytest

from tests.ansible.playbook import BIN, REPOSITORY


def make(*arguments: str, **environment: str) -> str:
    environment |= {"PATH": f"{BIN}:{os.environ['PATH']}"}
    done = subprocess.run(
        ["make", *arguments], cwd=REPOSITORY, env=environment, input="", capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    return " ".join(done.stdout.split())


def test_chaos_gets_only_the_window_options_that_were_set() -> None:
    assert "--window" not in make("--dry-run", "chaos")
    assert make("--dry-run", "chaos", "WINDOWS=3").endswith("--faults all --windows 3")
    assert make("--dry-run", "chaos", WINDOW_SECONDS="5").endswith("--faults all --window-seconds 5")


@pytest.mark.parametrize("variable", ["LANG", "LC_ALL", "LC_TIME"])
def test_ansible_starts_with_a_locale_that_is_not_installed(variable: str) -> None:
    locale = {"LANG": "C.UTF-8", variable: "xx_XX.UTF-8"}
    assert "[core " in make("--eval", "version: ; ansible --version", "version", **locale)
