"""A set-up that fails leaves the old one whole."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
ENVIRONMENT = os.environ | {"PYTHON": ""}
# It works as uv does until it fails: it deletes the old files, and then writes new ones.
FAILING_UV = "#!/bin/sh\nrm .venv/bin/sns\ntouch .venv/bin/new\n{ending}\n"


@pytest.fixture
def checkout(tmp_path: Path) -> Path:
    """A checkout whose set-up lacks packages. Its Python only pretends to install uv."""
    root = tmp_path / "a checkout"
    for name in ("scripts", "requirements"):
        shutil.copytree(ROOT / name, root / name)
    shutil.copy(ROOT / "pyproject.toml", root)
    (root / ".venv/bin").mkdir(parents=True)
    (root / ".venv/installed-earlier").mkdir()
    (root / ".venv/pyvenv.cfg").write_text(f"command = python -m venv {root}/.venv\n")
    for name in ("python", "sns", "uv"):
        (root / ".venv/bin" / name).write_text("#!/bin/sh\n")
        (root / ".venv/bin" / name).chmod(0o755)
    return root


def contents(checkout: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() if path.is_file() else b"" for path in (checkout / ".venv").rglob("*")}


def set_up(checkout: Path, *as_user: str, mode: str = "python", **variables: str) -> subprocess.CompletedProcess[str]:
    command = (*as_user, "bash", "scripts/setup", mode)
    return subprocess.run(command, cwd=checkout, env=ENVIRONMENT | variables, capture_output=True, text=True)


@pytest.mark.parametrize("ending", ["exit 2", "kill -INT $PPID", "kill -TERM $PPID", "kill -HUP $PPID"])
def test_an_installation_that_ends_halfway_is_undone(checkout: Path, ending: str) -> None:
    (checkout / ".venv/bin/uv").write_text(FAILING_UV.format(ending=ending))
    before = contents(checkout)
    done = set_up(checkout)
    assert (done.returncode != 0, ".venv is as it was" in done.stderr) == (True, True), done.stderr
    assert contents(checkout) == before
    assert os.listdir(checkout / "build") == ["setup.lock"]


def test_the_next_set_up_undoes_one_that_was_killed(checkout: Path) -> None:
    (checkout / ".venv/bin/uv").write_text(FAILING_UV.format(ending="kill -KILL $PPID"))
    before = contents(checkout)
    set_up(checkout)
    assert contents(checkout) != before
    assert set_up(checkout, mode="a mode that fails").returncode == 1
    assert contents(checkout) == before


def test_a_second_set_up_waits_for_the_first(checkout: Path) -> None:
    (checkout / ".venv/bin/uv").write_text(FAILING_UV.format(ending="echo halfway; read -r line; exit 2"))
    before = contents(checkout)
    options = {"cwd": checkout, "stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(("bash", "scripts/setup", "python"), env=ENVIRONMENT, **options) as first:
        assert "halfway\n" in first.stdout
        with subprocess.Popen(("bash", "scripts/setup", "a mode that fails"), **options) as second:
            assert "waiting" in second.stdout.readline()
            first.stdin.close()
    assert contents(checkout) == before


def test_an_environment_for_another_python_replaces_the_old_one_only_if_it_works(checkout: Path) -> None:
    other = checkout / "python"
    other.write_text(f'#!/bin/sh\necho "{other}"\n[ "$2" != venv ] || rm -r .venv/*\n')
    other.chmod(0o755)
    before = contents(checkout)
    assert "a virtual environment" in set_up(checkout, PYTHON=str(other)).stdout
    assert contents(checkout) == before


def test_a_linked_environment_of_another_checkout_is_not_emptied(checkout: Path) -> None:
    (checkout / ".venv/pyvenv.cfg").write_text("command = python -m venv /elsewhere/.venv\n")
    (checkout / ".venv").symlink_to((checkout / ".venv").rename(checkout.parent / "elsewhere"))
    before = contents(checkout)
    done = set_up(checkout)
    assert (done.returncode, ".venv is a link" in done.stderr, contents(checkout)) == (1, True, before)


@pytest.mark.root
def test_a_file_of_root_deep_in_the_environment_is_named_before_any_change(checkout: Path) -> None:
    subprocess.run(("chown", "-R", "54321", checkout), check=True)
    os.chown(checkout / ".venv/bin/sns", 0, 0)
    before = contents(checkout)
    may_read = ("--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search")  # the folders of pytest
    done = set_up(checkout, "setpriv", "--reuid=54321", "--regid=54321", "--clear-groups", *may_read)
    assert (done.returncode, ".venv/bin/sns; run: sudo chown" in done.stderr) == (1, True), done.stderr
    assert contents(checkout) == before
