"""`lab/hosts` deletes only its own files in LAB_STATE, and overwrites no other. Needs no lab."""

from collections.abc import Iterable
from pathlib import Path

import pytest
from tinylab import commands, disks, machine, state
from tinylab.process import LabError
from tinylab.settings import Lab, from_environment

KEY = "ssh-ed25519 AAAA labt-foreign\n"
OF_HOSTS = (
    *(f"hosts/h2/{name}" for name in ("upper/etc/hostname", "data.new", "console.log", "supervise.sh", "ready")),
    *(f"pki/{name}" for name in ("ca.pem", "ca.key", "next.new", "inventories", "h1.master.pem", "h1.router.new")),
    "pki@other/ca.key",
    "hosts-wanted",
)
OF_LAB = ("id_ed25519", "id_ed25519.pub", "known_hosts.new", "base.lab-new/etc/passwd", "probe-abcd_123/lower/file")
OF_USER_AMONG_HOSTS = ("connections/plan", "hosts/h2/data.img.bak", "hosts/web", "pki/mine", "pki@other/notes.pem")
OF_USER = ("base-notes", "base.2024", "basement", "id_ed25519.bak", "pki@home", "probe-20240101")


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    for name in ("kill_all", "stop"):  # they need Linux and root
        monkeypatch.setattr(machine, name, lambda *_: None)
    return from_environment({"LAB_PREFIX": "labt-foreign", "LAB_STATE": str(tmp_path)})


def write(lab: Lab, names: Iterable[str], text: str = KEY) -> None:
    for name in names:
        (lab.state / name).parent.mkdir(parents=True, exist_ok=True)
        (lab.state / name).write_text(text)


def files(lab: Lab) -> set[str]:
    return {str(path.relative_to(lab.state)) for path in lab.state.rglob("*") if path.is_file()}


def named(lab: Lab, output: str) -> list[str]:
    return [word.removeprefix(f"{lab.state}/").rstrip(",") for word in output.split() if word.startswith("/")]


def test_down_and_purge_keep_and_name_the_files_of_the_user(lab: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    write(lab, (f"{name}/plan" for name in OF_USER if name != "pki@home"))
    write(lab, (*OF_USER_AMONG_HOSTS, "basement/ca.key"))
    (lab.state / "pki@home").symlink_to("basement")
    of_user = files(lab)
    write(lab, (*OF_HOSTS, *OF_LAB))
    for base in ("base", "base-trixie", "base-copy"):
        write(lab, (f"{base}/.lab-recipe", f"{base}/etc/os-release"), "ID=debian\nVERSION_CODENAME=trixie\n")
    before = files(lab)

    commands.down(lab)
    assert files(lab) == before - set(OF_HOSTS)
    assert named(lab, capsys.readouterr().out) == list(OF_USER_AMONG_HOSTS)

    commands.purge(lab)
    assert files(lab) == of_user | {"base-copy/.lab-recipe", "base-copy/etc/os-release"}
    assert named(lab, capsys.readouterr().out) == sorted(("base-copy", *OF_USER, *OF_USER_AMONG_HOSTS))


@pytest.mark.parametrize("base", ["base", "base-trixie"])
def test_purge_changes_nothing_while_another_lab_runs_on_its_root_file_system(
    lab: Lab, monkeypatch: pytest.MonkeyPatch, base: str
) -> None:
    write(lab, (*OF_HOSTS, *OF_LAB))
    write(lab, (f"{base}/.lab-recipe", f"{base}/etc/os-release"), "ID=debian\nVERSION_CODENAME=trixie\n")
    before, running = files(lab), {lab.prefix, "other"}
    monkeypatch.setattr(disks, "labs_running_on", lambda folder: running if folder.name == base else set())
    with pytest.raises(LabError, match="LAB_PREFIX=other lab/hosts down"):
        commands.purge(lab)
    assert files(lab) == before

    running.remove("other")
    commands.purge(lab)
    assert not lab.state.exists()


@pytest.mark.parametrize("file", ["pki/ca.key", "id_ed25519.pub", "dial.py", "hosts/h1/data/plan", "base/plan"])
def test_a_file_of_the_user_with_a_name_of_the_lab_stops_only_up(lab: Lab, file: str) -> None:
    write(lab, [file], "ssh-ed25519 AAAA ann\n")
    commands.purge(lab)
    with pytest.raises(LabError, match="set LAB_STATE to a folder of its own"):  # noqa: PT012
        state.create(lab)
        commands._ensure_bases(lab, lab.hosts[:1], ())
    assert files(lab) == {file}


@pytest.mark.parametrize(
    ("names", "mode"), [((), 0o755), (OF_LAB, 0o755), (("hosts",), 0o700), ((*OF_LAB, "plan"), 0o700)]
)
def test_a_folder_with_files_of_the_user_keeps_its_mode(lab: Lab, names: tuple[str, ...], mode: int) -> None:
    write(lab, names)
    lab.state.chmod(0o700)
    state.create(lab)
    assert lab.state.stat().st_mode & 0o777 == mode
    commands.purge(lab)
    assert lab.state.exists() == (mode == 0o700)
