"""A process that cannot start prints the reason once, and only one that has served skips the pause of systemd."""

import importlib
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from jinja2 import Template

from tinysns.domain.advice import with_remedy
from tinysns.domain.problems import Code, Problem
from tinysns.runtime import failed_starts
from tinysns.runtime.errors import CannotStart

NOBODY = 65534
TAKEN = CannotStart(Problem(Code.PORT_TAKEN, "the port is taken", {"port": "1"}))


@pytest.mark.parametrize("kind", ["router", "slave"])
def test_a_unit_skips_its_pause_only_a_few_times_after_it_has_served(
    kind: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    unit = (Path(__file__).parents[2] / f"roles/{kind}/templates/tinysns-{kind}.service.j2").read_text()
    assert {"Restart=always", "RestartSec=5", "StartLimitIntervalSec=0"} <= set(unit.splitlines())
    first = re.findall(r"(?m)^ExecStopPost=.*?'([^']*)'$", unit)[0]
    script = re.sub(r"/run/[^/]+", ".", first).replace("$$", "$").replace("systemctl", "echo")

    def skipped_pauses() -> int:
        exits = "\n".join([script] * 2 * failed_starts.QUICK_RESTARTS)
        return subprocess.run(("sh", "-c", exits), cwd=tmp_path, capture_output=True).stdout.count(b"restart")

    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    for _ in range(2):
        assert failed_starts.cannot_start(kind, TAKEN) == 2
        assert (failed_starts.reason(tmp_path, kind), skipped_pauses()) == ((str(TAKEN), TAKEN.problem), 0)
        failed_starts.started(kind)
        assert (failed_starts.reason(tmp_path, kind), skipped_pauses()) == (("", None), failed_starts.QUICK_RESTARTS)


def test_a_reason_that_the_unit_writes_has_no_data_of_an_earlier_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    failed_starts.cannot_start("slave", TAKEN)
    text = "cannot execute Python; remount with exec"
    (tmp_path / "slave.failure").write_text(f"sns: {text}\n")
    assert failed_starts.reason(tmp_path, "slave") == (text, Problem(Code.START_FAILED, text))


@pytest.mark.parametrize(
    ("damage", "code"),
    [
        ("chmod 600 site", Code.PERMISSION_DENIED),
        ("rm -r site", Code.RELEASE_DAMAGED),
        ("chmod -x python", Code.LIBRARY_REFUSED),
        (": > python", Code.RELEASE_DAMAGED),
    ],
)
def test_the_shell_script_of_sns_gives_a_unit_the_code_of_its_error(damage: str, code: Code, tmp_path: Path) -> None:
    template = Template((Path(__file__).parents[2] / "roles/cluster/templates/sns.j2").read_text())
    script = template.render(cluster_python="./python", release_path=".", tinysns_config=".")
    install = "mkdir -p site/tinysns/cli; echo x | tee python site/tinysns/__init__.py site/tinysns/cli/__main__.py"
    tmp_path.chmod(0o755)
    subprocess.run(f"umask 022; {install}; chmod +x python; {damage}", shell=True, cwd=tmp_path, check=True)

    def error(**variables: str) -> str:
        user = NOBODY if os.geteuid() == 0 else None  # root can enter any folder
        options = {"cwd": tmp_path, "env": {"PATH": os.defpath, **variables}, "user": user, "text": True}
        done = subprocess.run(("sh", "-c", script), capture_output=True, **options)
        assert done.returncode == 3
        return done.stderr

    (tmp_path / "slave.failure").write_text(error(RUNTIME_DIRECTORY="/run/tinysns"))
    text, problem = failed_starts.reason(tmp_path, "slave")
    assert problem.code == code
    assert error() == f"sns: {text}\n", "people get only the text"
    assert with_remedy(problem).startswith(text), "the script and the table of advice give the same step"


def test_without_a_service_manager_the_reason_is_only_printed(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("RUNTIME_DIRECTORY", raising=False)
    assert failed_starts.cannot_start("router", TAKEN) == 2
    assert capsys.readouterr().err == f"router: {TAKEN}\n"


def test_python_is_not_blamed_for_a_library_that_the_system_refuses(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "refused.so").touch()
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(ImportError) as refusal:
        importlib.import_module("refused")
    why = str(CannotStart(failed_starts.no_library(refusal.value)))
    assert f"findmnt -T {tmp_path}" in why
    assert sys.executable not in why


def test_a_missing_library_of_the_system_needs_its_package() -> None:
    sentence = "libsqlite3.so.0: cannot open shared object file: No such file or directory"
    found = failed_starts.no_library(ImportError(sentence, path="/usr/lib/_sqlite3.so"))
    assert found.code == Code.LIBRARY_REFUSED
    assert "--reinstall $(dpkg -S libsqlite3.so.0 " in str(CannotStart(found))


def with_another_python(folder: Path, *words: str, **variables: str) -> "subprocess.CompletedProcess[str]":
    """Run a module as a unit does, while no compiled library can be loaded."""
    for library in ("grpc", "msgspec", "raftnode", "uvloop"):
        (folder / f"{library}.py").write_text("raise ImportError('built for Python 3.99')")
    path = os.pathsep.join((str(folder), os.environ.get("PYTHONPATH", "")))
    environment = os.environ | {"PYTHONPATH": path, "RUNTIME_DIRECTORY": str(folder)} | variables
    command = (sys.executable, "-m", *words, str(folder / "none.toml"))
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("process", ["router", "slave", "master"])
def test_a_release_for_another_python_gives_one_sentence(process: str, tmp_path: Path) -> None:
    done = with_another_python(tmp_path, f"tinysns.{process}")
    why, problem = failed_starts.reason(tmp_path, process)
    assert problem.code == Code.RELEASE_DAMAGED
    assert why.endswith("built for Python 3.99; run ansible-playbook deploy.yml")
    assert (done.returncode, done.stderr) == (2, f"{process}: {why}\n")


def test_the_helper_that_stops_a_master_needs_no_compiled_library(tmp_path: Path) -> None:
    done = with_another_python(tmp_path, "tinysns.slave", "stop-master", EXIT_CODE="exited", EXIT_STATUS="2")
    assert (done.returncode, done.stderr) == (0, "")
