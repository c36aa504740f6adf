"""The set-up works on a Mac, and when the Ansible of .venv calls it."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
SOURCES = ("scripts", "requirements", "src/tinysns", "chaos")
FILES = ("Makefile", "pyproject.toml", "setup.py", "README.md", "LICENSE")
POSIX_TOOLS = ("cat", "cksum", "cp", "cut", "dirname", "find", "grep", "id", "locale", "mkdir", "mv", "rm", "tee")
POSIX_TOOLS += ("touch",)
WITHOUT_LONG_OPTIONS = 'case " $*" in *" --"[a-z]*) echo "$0: illegal option" >&2; exit 64 ;; esac'
BASH_4 = r"\$\{\w+(@\w|,|\^|\[-)|\b(mapfile|readarray|coproc|globstar)\b|(declare|local) -[Agn]|&>>|\|&|;&|\[ -v "


def write_script(path: Path, text: str) -> None:
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    root = tmp_path / "a checkout"
    for name in SOURCES:
        shutil.copytree(ROOT / name, root / name, ignore=shutil.ignore_patterns("__pycache__"))
    for name in FILES:
        shutil.copy(ROOT / name, root)
    return root


@pytest.fixture
def mac(tmp_path: Path) -> dict[str, str]:
    """Variables with which this machine resembles a Mac. Its machine type also has pinned tools for Linux."""
    programs = tmp_path / "bin"
    programs.mkdir()
    for name in POSIX_TOOLS:
        write_script(programs / name, f'{WITHOUT_LONG_OPTIONS}\nexec {shutil.which(name)} "$@"')
    write_script(programs / "uname", 'if [ "$1" = -m ]; then echo x86_64; else echo Darwin; fi')
    for name, target in (("bash", shutil.which("bash")), ("make", shutil.which("make")), ("python3", sys.executable)):
        (programs / name).symlink_to(Path(target or name).resolve())
    return {"PATH": str(programs), "BASH_COMPAT": "3.2", "PYTHON": ""}


def run(checkout: Path, *command: str | Path, status: int = 0, **variables: str) -> str:
    environment = os.environ | variables
    done = subprocess.run(command, cwd=checkout, env=environment, input="", capture_output=True, text=True)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_set_up_uses_no_syntax_of_bash_4() -> None:
    for script in (ROOT / "scripts/setup", *ROOT.glob("scripts/setup.d/*")):
        assert not re.search(BASH_4, script.read_text()), script


def test_a_mac_fetches_no_tools_for_linux(checkout: Path, mac: dict[str, str]) -> None:
    assert "on Linux" in run(checkout, "bash", "scripts/setup", "rust", status=1, **mac)
    (checkout / "build/tools/python").mkdir(parents=True)  # with this folder, the set-up wants the pinned Python
    assert "none is pinned for Darwin" in run(checkout, "bash", "scripts/setup", status=1, **mac)


@pytest.mark.downloads
def test_a_mac_gets_ansible_and_the_runner_and_compiles_nothing(checkout: Path, mac: dict[str, str]) -> None:
    output = run(checkout, "make", "setup", **mac)
    assert "release_file" in output
    assert not re.search("not found|illegal option", output)
    for program in ("ansible-playbook", "sns-chaos"):
        run(checkout, f".venv/bin/{program}", "--help", LC_ALL="C.UTF-8", **mac)
    assert [*checkout.glob("src/*.so"), *checkout.glob("build/tools"), *checkout.glob(".venv/bin/*zig*")] == []
    assert run(checkout, "scripts/setup", "runner", **mac) == "", "nothing is left to do"


@pytest.mark.downloads
def test_new_requirements_do_not_delete_the_calling_ansible(checkout: Path, tmp_path: Path) -> None:
    run(checkout, "scripts/setup", "runner")
    (checkout / ".venv/kept").touch()
    with (checkout / "requirements/all.txt").open("a") as lock:
        lock.write("# changed\n")
    (tmp_path / "link").symlink_to(checkout)  # as in collections/
    (tmp_path / "pip.py").write_text("raise SystemExit('the pip of the caller')")
    ansible = (".venv/bin/ansible", "localhost", "--args", f"{tmp_path}/link/scripts/setup runner")
    output = run(checkout, *ansible, LC_ALL="C.UTF-8", ANSIBLE_CONFIG="", PYTHONPATH=str(tmp_path))
    assert "Python packages into .venv" in output
    assert (checkout / ".venv/kept").exists()


@pytest.mark.downloads
def test_a_moved_checkout_gets_a_new_environment(checkout: Path) -> None:
    run(checkout, "scripts/setup", "uv")
    moved = checkout.rename(checkout.with_name("moved"))
    run(moved, "scripts/setup", "uv")
    assert str(moved) in run(moved, ".venv/bin/pip", "--version")
