"""Root deletes only folders that have a marker of the service (roles/cluster/files/folders.sh)."""

import subprocess
from pathlib import Path

import pytest

from tests.ansible.playbook import REPOSITORY

FUNCTIONS = (REPOSITORY / "roles/cluster/files/folders.sh").read_text()
CLUSTER = '{"cluster_id": "c1", "node": 1}'


def call(*words: object, before: str = "") -> subprocess.CompletedProcess[str]:
    command = ["sh", "-c", f'{FUNCTIONS}\n{before}\n"$@"', "sh", *map(str, words)]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def fill(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


@pytest.mark.parametrize(
    ("kind", "files"),
    [
        ("data", {"cluster.json": CLUSTER, "log/1": ""}),
        ("data", {"invitation.json": '{"cluster_id": "c1"}'}),
        ("data", {"cluster.json": "damaged", "incarnation": "7"}),
        ("config", {"client.toml": "# written by ansible\nrouters = []\n", "tls/ca.pem": ""}),
        ("runtime", {"master.lock": ""}),
        ("release", {"site/half-unpacked": ""}),
    ],
)
def test_a_folder_with_a_marker_is_removed(tmp_path: Path, kind: str, files: dict[str, str]) -> None:
    folder = fill(tmp_path / "0123456789ab", files)
    assert call("foreign_file", kind, folder).stdout == ""
    assert call("remove_folder", kind, folder).stdout == f"removed {folder}\n"
    assert not folder.exists()
    again = call("remove_folder", kind, folder)
    assert (again.returncode, again.stdout) == (0, "")


@pytest.mark.parametrize(
    ("kind", "file"),
    [
        ("data", "dpkg/status"),
        ("data", "cluster.json"),
        ("config", "client.toml"),
        ("runtime", "x"),
        ("release", "site/x"),
    ],
)
def test_a_folder_of_another_program_stays(tmp_path: Path, kind: str, file: str) -> None:
    folder = fill(tmp_path / "other", {file: "{}"})
    assert call("foreign_file", kind, folder).stdout == f"{Path(file).parts[0]}\n"
    assert call("remove_folder", kind, folder).stdout == ""
    assert (folder / file).exists()


def test_an_interrupted_removal_keeps_the_marker_and_continues(tmp_path: Path) -> None:
    folder = fill(tmp_path / "data", {"cluster.json": CLUSTER, "log/1": "", "state/current": ""})
    failing = fill(tmp_path / "bin", {"rm": '#!/bin/sh\n/bin/rm "$@"\n[ "$1" = -f ]\n'})  # after the first folders
    (failing / "rm").chmod(0o755)
    assert call("remove_folder", "data", folder, before=f"PATH={failing}:$PATH").returncode != 0
    assert [path.name for path in folder.iterdir()] == ["cluster.json"]
    assert call("remove_folder", "data", folder).returncode == 0
    assert not folder.exists()


def test_a_link_in_the_folder_is_not_followed(tmp_path: Path) -> None:
    folder, other = fill(tmp_path / "data", {"cluster.json": CLUSTER}), fill(tmp_path / "other", {"file": ""})
    (folder / "link").symlink_to(other)
    call("remove_folder", "data", folder)
    assert not folder.exists()
    assert (other / "file").exists()


def test_a_folder_that_is_a_link_is_emptied_and_keeps_its_place(tmp_path: Path) -> None:
    target = fill(tmp_path / "disk/data", {"cluster.json": CLUSTER, "log/1": "", "../neighbour": ""})
    (tmp_path / "link").symlink_to(target)
    assert call("remove_folder", "data", tmp_path / "link").returncode == 0
    assert (tmp_path / "link").readlink() == target
    assert sorted(path.name for path in target.parent.rglob("*")) == ["data", "neighbour"]


def test_a_link_to_the_files_of_another_program_stays_with_them(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(fill(tmp_path / "other", {"file": ""}))
    assert call("remove_folder", "data", tmp_path / "link").stdout == ""
    assert (tmp_path / "link/file").exists()
