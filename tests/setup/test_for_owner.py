"""Root leaves no file of its own in a user's checkout, however its command ends."""

import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from tests.ansible.playbook import play

pytestmark = pytest.mark.root

ROOT = Path(__file__).parents[2]
OWNER = 54321
WRITE = "mkdir -p build/deep && ln -s ../../outside build/deep/link && touch ../outside"


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    folder = tmp_path / "a checkout"
    (folder / "scripts").mkdir(parents=True)
    shutil.copy(ROOT / "Makefile", folder)
    shutil.copy(ROOT / "scripts/for_owner", folder / "scripts")
    subprocess.run(("chown", "-R", f"{OWNER}:{OWNER}", folder), check=True)
    return folder


def check_owners(checkout: Path) -> None:
    assert (checkout / "build/deep/link").is_symlink()
    assert {(path.lstat().st_uid, path.lstat().st_gid) for path in checkout.rglob("*")} == {(OWNER, OWNER)}
    assert (checkout.parent / "outside").stat().st_uid == 0


@pytest.mark.parametrize("ending", ["true", "false"])
def test_a_make_target_gives_its_files_to_the_owner(checkout: Path, ending: str) -> None:
    (checkout / "scripts/demo").write_text(f"#!/bin/sh\n{WRITE} && {ending}\n")
    (checkout / "scripts/demo").chmod(0o755)
    assert (subprocess.run(("make", "-C", checkout, "demo")).returncode == 0) == (ending == "true")
    check_owners(checkout)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_reaches_the_command_and_its_last_files_go_to_the_owner(checkout: Path, number: int) -> None:
    script = f"trap '{WRITE}; exit 7' INT TERM HUP; read -r line; echo $line; read -r line"
    command = ("env", "--default-signal=HUP", "scripts/for_owner", "sh", "-c", script)  # the tests can run under nohup
    with subprocess.Popen(
        command, cwd=checkout, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        print("typed", file=process.stdin, flush=True)
        assert process.stdout.readline() == "typed\n"
        process.send_signal(number)
        assert process.wait(120) == 7
    check_owners(checkout)


def test_the_command_does_not_survive_a_kill(checkout: Path) -> None:
    command = ("scripts/for_owner", "sh", "-c", "echo started; exec cat")
    with subprocess.Popen(command, cwd=checkout, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"started\n"
        process.kill()
        assert process.stdout.read() == b""


def test_a_lab_inside_the_checkout_keeps_its_files(checkout: Path) -> None:
    script = "mkdir -p 'build/a [lab]/base' && touch 'build/a [lab]/id_ed25519.pub'"
    subprocess.run(("scripts/for_owner", "sh", "-c", script), cwd=checkout, check=True)
    assert [(checkout / name).stat().st_uid for name in ("build", "build/a [lab]/base")] == [OWNER, 0]


@pytest.mark.ansible
def test_a_playbook_that_fails_in_another_folder_gives_the_files_to_the_owner(checkout: Path) -> None:
    for name in ("collections", "meta", "playbooks", "plugins", "roles"):
        shutil.copytree(ROOT / name, checkout / name, symlinks=True)
    shutil.copy(ROOT / "deploy.yml", checkout)
    subprocess.run(("sh", "-c", WRITE), cwd=checkout, check=True)
    environment = {name: value for name, value in os.environ.items() if name != "ANSIBLE_CONFIG"}
    outcome = play(f"{checkout}/deploy.yml", "-i", ",", folder=checkout.parent, environment=environment)
    assert outcome.status == 2, outcome.output
    check_owners(checkout)
