"""Playbooks delete only the names that the service creates (plugins/plugin_utils/own_names.py)."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from plugins.plugin_utils import own_names
from tests.storage.releases import HOSTS, RELEASES, unpack

CLUSTER = '{"cluster_id": "c1", "node": 1}'
LOG = "log/0000000000000001.raftlog"
OLD = "replaced-4e0c0483-416a-53e1-907a-ad9dd0d8e642"
OURS = {
    "data": {
        "cluster.json": CLUSTER, "incarnation": "1", LOG: "", "state/7b/sns.db": "", f"{OLD}/{LOG}": "",
        "restoring/sns.db": "",
    },
    "config": {"client.toml": "# written by ansible\nrouters = []\n", "tls/ca.pem": ""},
    "runtime": {"master.lock": ""},
    "release": {"site/half-unpacked": ""},
    "releases": {"0123456789ab/zz-complete": "", "0123456789ab/site/a/b.py": "", ".unpacking/tinysns/a": ""},
    "ca": {"inventories": "", "ca.key": "", "h1.example.master.pem": ""},
}  # fmt: skip


def remove(kind: str, folder: Path) -> list[str]:
    """Run the script as a host does, and return its lines."""
    command = (sys.executable, "-I", "-S", own_names.__file__, "remove", kind, folder)
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def fill(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def files_in(folder: Path) -> set[str]:
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()}


@pytest.mark.parametrize(
    ("kind", "files"),
    [
        *OURS.items(),
        ("data", {"invitation.json": '{"cluster_id": "c1"}'}),
        ("data", {"cluster.json": "damaged", "incarnation": "7"}),
    ],
)
def test_a_folder_with_only_our_names_is_removed(tmp_path: Path, kind: str, files: dict[str, str]) -> None:
    folder = fill(tmp_path / "ours", files)
    assert remove(kind, folder) == [f"removed {folder}"]
    assert not folder.exists()
    assert remove(kind, folder) == []


@pytest.mark.parametrize(
    ("kind", "others"),
    [
        ("data", ["backup.db", "cluster.json.bak", "log/syslog", "state/7b/copy.db", f"{OLD}/notes", "rolled_back/a"]),
        ("data", ["state.bak/0/sns.db", f"{OLD}.bak/cluster.json", "restoring/plan.txt", "state/2024"]),
        ("config", ["tls/web.pem", "nginx.conf", "master.toml.orig"]),
        ("runtime", ["other.pid"]),
        ("releases", ["0123456789ab/notes", "0123456789ab.bak/zz-complete", "README.md"]),
        ("ca", ["id_ed25519", "ca.key.bak"]),
    ],
)
def test_other_entries_stay_at_every_depth_and_are_named(tmp_path: Path, kind: str, others: list[str]) -> None:
    folder = fill(tmp_path / "shared", OURS[kind] | dict.fromkeys(others, "mine"))
    removed, *kept = remove(kind, folder)
    assert (removed, files_in(folder)) == (f"removed {folder}", set(others))
    assert len(kept) == len(others)
    assert all(f"kept {folder}/{other}".startswith(tuple(kept)) for other in others)
    assert remove(kind, folder) == kept
    assert own_names.unmarked_file(kind, folder, own_names.entries(kind, folder).own) == ""  # a deploy can follow


@pytest.mark.parametrize(
    ("kind", "file"),
    [("data", "cluster.json"), ("data", "state/current"), ("config", "tls/ca.pem"), ("ca", "next.key")],
)
def test_our_names_without_a_marker_belong_to_another_program(tmp_path: Path, kind: str, file: str) -> None:
    folder = fill(tmp_path / "other", {file: "{}"})
    assert remove(kind, folder) == [f"kept {folder / Path(file).parts[0]}"]
    assert files_in(folder) == {file}
    assert own_names.describe("nobody", {"data": tmp_path / "none", kind: folder})["foreign"][f"tinysns_{kind}"] == file


def test_a_folder_that_is_renamed_during_the_listing_hides_nothing_and_is_not_foreign(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = fill(tmp_path / "data", OURS["data"] | {"state/7b/copy.db": "mine"})
    scandir = os.scandir

    def list_and_rename(path: Path) -> list[os.DirEntry[str]]:
        listed = list(scandir(path))
        if path == folder:
            (folder / "log").rename(tmp_path / "log")
        return listed

    with monkeypatch.context() as patch:
        patch.setattr(os, "scandir", list_and_rename)
        assert own_names.entries("data", folder).others == ["state/7b/copy.db"]


def test_any_number_of_any_names_gives_a_few_plain_lines(tmp_path: Path) -> None:
    odd = ["\nremoved x", os.fsdecode(b"0\xff")]
    lines = remove("runtime", fill(tmp_path, dict.fromkeys([*odd, *(f"a{n}" for n in range(100))], "")))
    assert (lines[:2], lines[-1]) == ([f"kept '{tmp_path}/\\nremoved x'", f"kept {tmp_path}/0\\xff"], "kept 92 more")


@pytest.mark.parametrize("kind", ["data", "config", "ca"])
def test_a_removal_that_is_interrupted_at_any_step_continues(tmp_path: Path, kind: str) -> None:
    for done in range(len(own_names.entries(kind, fill(tmp_path / "whole", OURS[kind])).own)):
        folder = fill(tmp_path / str(done), OURS[kind])
        for name in own_names.entries(kind, folder).own[:done]:
            (os.rmdir if name.endswith("/") else os.unlink)(folder / name)
        assert own_names.remove(kind, folder) == (True, [])
        assert not folder.exists()


@pytest.mark.parametrize("name", ["other", "state/incoming"])
def test_a_link_is_not_followed_unless_it_has_the_name_of_a_lasting_folder(tmp_path: Path, name: str) -> None:
    folder, other = fill(tmp_path / "data", OURS["data"]), fill(tmp_path / "other", {"current": ""})
    (folder / name).symlink_to(other)
    assert remove("data", folder) == [f"removed {folder}", f"kept {folder / name}"]
    assert (folder / name / "current").exists()


def test_a_linked_folder_inside_is_shared_and_cleaned_like_any_other(tmp_path: Path) -> None:
    folder = fill(tmp_path / "config", OURS["config"] | {"tls/web.key": "", "tls/lost+found/a": ""})
    (folder / "tls").symlink_to((folder / "tls").rename(tmp_path / "certificates"))
    assert f"{folder}/tls" in own_names.describe("unknown", {"data": tmp_path / "none", "config": folder})["shared"]
    assert remove("config", folder) == [f"removed {folder}", f"kept {folder}/tls/web.key"]
    assert sorted(os.listdir(folder / "tls")) == ["lost+found", "web.key"]


def test_a_folder_that_is_a_link_is_emptied_and_keeps_its_place(tmp_path: Path) -> None:
    target = fill(tmp_path / "disk/data", OURS["data"] | {"../neighbour": ""})
    (tmp_path / "link").symlink_to(target)
    remove("data", tmp_path / "link")
    assert (tmp_path / "link").readlink() == target
    assert sorted(path.name for path in target.parent.rglob("*")) == ["data", "neighbour"]


@pytest.mark.parametrize("release", RELEASES)
def test_the_list_has_all_names_in_the_recorded_data(tmp_path: Path, release: str) -> None:
    unpack(release, tmp_path)
    for host in HOSTS:
        data = tmp_path / host / "data"
        assert own_names.remove("data", data) == (True, [])
        assert not data.exists()
