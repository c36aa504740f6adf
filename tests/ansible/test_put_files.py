"""The files of a role on a host: as they are stated, whatever is there, and nothing is written twice."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from tests.ansible.playbook import REPOSITORY

MODULE = REPOSITORY / "roles" / "cluster" / "library" / "put_files.py"
OWNER = {"owner": Path.home().owner(), "group": Path.home().group()}


def put(*files: dict[str, Any], umask: int = 0o077, check_mode: bool = False, diff: bool = False) -> dict[str, Any]:
    """What the module answers, called as Ansible calls it."""
    arguments = {"files": [OWNER | file for file in files], "_ansible_check_mode": check_mode, "_ansible_diff": diff}
    program = MODULE.read_text().replace("<<INCLUDE_ANSIBLE_MODULE_JSON_ARGS>>", json.dumps(arguments))
    done = subprocess.run(
        [sys.executable], input=program, text=True, capture_output=True, umask=umask, timeout=600, check=False
    )
    return json.loads(done.stdout)


def test_files_are_as_stated_and_are_written_once(tmp_path: Path) -> None:
    folder, key = tmp_path / "above" / "folder", tmp_path / "above" / "folder" / "key.pem"
    files = {"path": str(folder), "mode": "0750"}, {"path": str(key), "content": "secret\n", "mode": "0400"}
    assert put(*files, check_mode=True)["changed"]
    assert not folder.exists()
    said = put(*files)
    assert said["changed"]
    assert "secret" not in json.dumps(said)
    assert [path.stat().st_mode & 0o777 for path in (folder.parent, folder, key)] == [0o755, 0o750, 0o400]
    assert key.read_text() == "secret\n"
    assert not put(*files)["changed"]
    folder.chmod(0o700)
    assert put(*files)["changed"]
    assert folder.stat().st_mode & 0o777 == 0o750
    assert os.listdir(folder) == [key.name]  # no draft is left


def test_a_difference_can_be_shown(tmp_path: Path) -> None:
    file = {"path": str(tmp_path / "a.toml"), "mode": "0644"}
    put(file | {"content": "a = 1\n"})
    (shown,) = put(file | {"content": "a = 2\n"}, diff=True, check_mode=True)["diff"]
    assert (shown["before"].splitlines()[1], shown["after"].splitlines()[1]) == ("a = 1", "a = 2")
    assert (tmp_path / "a.toml").read_text() == "a = 1\n"


def test_what_is_hard_to_quote_arrives(tmp_path: Path) -> None:
    content = '\'\'\' """ \\""" \\\\""" {} %s \N{GRINNING FACE} "\\'
    assert put({"path": str(tmp_path / "a.toml"), "mode": "0644", "content": content})["changed"]
    assert (tmp_path / "a.toml").read_text(encoding="utf-8") == content


def test_what_cannot_be_put_there_is_named(tmp_path: Path) -> None:
    file = {"path": str(tmp_path / "a.toml"), "mode": "0644", "content": ""}
    said = put(file | {"owner": "nobody-knows"})
    assert (said["failed"], said["msg"]) == (
        True, f"cannot write {tmp_path}/a.toml: no such user: 'nobody-knows'",
    )  # fmt: skip
    put(file)
    assert "/a.toml/b.toml: [Errno" in put(file | {"path": f"{tmp_path}/a.toml/b.toml"})["msg"]
    assert os.listdir(tmp_path) == ["a.toml"]


def test_what_shall_be_gone_is_removed_once(tmp_path: Path) -> None:
    folder, link = tmp_path / "folder", tmp_path / "link"
    (folder / "below").mkdir(parents=True)
    link.symlink_to(folder)
    files = [{"path": str(path), "gone": True} for path in (link, folder / "file", folder)]
    assert put(*files, check_mode=True)["changed"]
    assert folder.exists()
    assert put(*files)["changed"]
    assert os.listdir(tmp_path) == []
    assert not put(*files)["changed"]
