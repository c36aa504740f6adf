"""The last command of a deploy can be pasted, and logs in as the deploy did."""

import subprocess
from pathlib import Path

import pytest

from plugins.lookup.chaos_command import command


def test_a_shell_passes_each_option_of_the_deploy_to_the_runner(tmp_path: Path) -> None:
    root = tmp_path / "ann's checkout"
    (root / "chaos").mkdir(parents=True)
    (runner := root / ".venv/bin/sns-chaos").parent.mkdir(parents=True)
    runner.write_text('#!/bin/sh\nprintf "%s|" "$ANSIBLE_REMOTE_USER" "$ANSIBLE_SSH_COMMON_ARGS" "$@"')
    runner.chmod(0o755)
    options = {"inventory": "/my $hosts", "become_ask_pass": True, "remote_user": "ann", "ssh_common_args": "-J b"}
    received = subprocess.check_output(("sh", "-c", command("c1", options, root, in_lab=False)), text=True)
    assert received == "ann|-J b|run|-i|/my $hosts|--allow|c1|-K|"


def test_the_command_fits_the_place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    options, run = {"inventory": f"{tmp_path}/mine.yml"}, "sns-chaos run -i mine.yml --allow c1"
    assert command("c1", options, tmp_path, in_lab=False) == run  # an installed collection
    (tmp_path / "chaos").mkdir()
    assert command("c1", options, tmp_path, in_lab=False) == f"scripts/setup runner && .venv/bin/{run}"
    assert command("c1", options, tmp_path, in_lab=True).endswith(f"lab/hosts exec .venv/bin/{run}")
