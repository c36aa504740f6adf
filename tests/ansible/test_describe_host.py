"""The local facts describe a service of any release, also a damaged one. The lab tests check those of the system."""

import importlib.util
import json
import shutil
import tarfile
import tomllib
from pathlib import Path
from typing import Any

import pytest

from tests import certificates
from tests.ansible.playbook import REPOSITORY

MEMBERS = 'members = [\n  {{ name = "c", node = {}, address = "127.0.0.3:3011", slave = "127.0.0.3:3012" }},\n]\n'
VERSIONS = [("0.1.0", True), ("0.8.0", True), ("0.9.0", False), ("0.10.0.dev0", False)]  # and whether each is too old


class Host:
    """Has the files that every release installs."""

    def __init__(self, folder: Path) -> None:
        spec = importlib.util.spec_from_file_location("facts", REPOSITORY / "roles/cluster/files/describe_host.py")
        self.program = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(self.program)
        self.folder = self.program.UNITS = folder
        self.program.PROC = folder / "proc"
        self.install(schema=7, node=3)

    def install(self, schema: int, node: int) -> None:
        site = self.folder / f"site{schema}"
        (site / "tinysns/storage").mkdir(parents=True, exist_ok=True)
        (site / "tinysns/storage/schema.py").write_text(f"import sqlite3\nSCHEMA_VERSION = {schema}\n")
        unit = f"Environment=PYTHONPATH={site} A=1\nExecStart=python3 -m tinysns.slave {self.folder}/slave.toml\n"
        (self.folder / "tinysns-slave.service").write_text(unit)
        (self.folder / "master.toml").write_text(f'data = "{self.folder}"\n{MEMBERS.format(node)}')

    def facts(self, data: str = "") -> dict[str, Any]:
        settings = dict.fromkeys(("config", "release_root"), str(self.folder)) | {"data": data or str(self.folder)}
        facts = self.program.service_facts(settings | {"files": []}) | self.program.release_facts()
        return facts | self.program.data_facts(Path(settings["data"]))


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


def test_the_survey_has_the_installed_and_the_saved_limit(host: Host) -> None:
    host.program.SNS = ("sh", "-c", """echo '{"asked": "'"$*"'"}'""", "sns")
    config = host.folder / "master.toml"
    config.write_text(f"retention_posts = 5\n{config.read_text()}")
    with tarfile.open(host.folder / "previous.tar", "w") as tar:
        tar.add(config)
    config.write_text(config.read_text().replace("= 5", "= 0"))
    survey = host.program.survey_facts()
    assert (survey["limit_posts"], survey["saved_limit_posts"], [*survey["members"]]) == (0, 5, ["c"])
    assert json.dumps(survey).startswith('{"status": {"asked": "status --json"}, "data": {"asked": "restore look"}')
    (host.folder / "tinysns-slave.service").unlink()
    assert (host.program.survey_facts()["limit_posts"], host.program.survey_facts()["founded"]) == (None, "")


def test_the_facts_describe_an_installed_service(host: Host) -> None:
    (host.folder / "cluster.json").write_text('{"cluster_id": "c1", "node": 3}')
    certificates.make(host.folder / "tls", "c.master")
    (host.folder / "client.toml").write_text('routers = ["127.0.0.3:3010"]')
    facts = host.facts()
    assert facts["release"] == host.folder.name
    assert facts["client"] == {"routers": ["127.0.0.3:3010"]}
    expected = {"founded": "founded", "cluster": "c1", "node": 3, "schema": 7, "tls": False, "stranded": ""}
    assert {key: facts[key] for key in expected} == expected
    assert (facts["members"]["c"]["node"], facts["members"]["c"]["votes"]) == (3, True)
    assert facts["authorities"] == [(host.folder / "tls/ca.pem").read_text().splitlines()[-3]]
    assert host.facts(data=str(host.folder / "elsewhere"))["stranded"] == str(host.folder)


def test_damaged_files_leave_gaps_in_the_facts(host: Host) -> None:
    for name in ("cluster.json", "master.toml", "previous.tar", "site7/tinysns/storage/schema.py"):
        (host.folder / name).write_bytes(b"\xff(\0")
    facts = host.facts()
    expected = {"founded": "founded", "cluster": "", "members": {}, "schema": None, "can_go_back": False}
    assert {key: facts[key] for key in expected} == expected
    assert facts["units"] == ["tinysns-slave"]
    with tarfile.open(host.folder / "previous.tar", "w") as tar:  # an upgrade saves the damaged file
        tar.add(host.folder / "master.toml")
    assert host.facts() == facts


@pytest.mark.parametrize(("schema", "node", "can_go_back"), [(7, 3, True), (7, 5, False), (8, 3, False)])
def test_a_rollback_needs_the_same_schema_and_members(host: Host, schema: int, node: int, can_go_back: bool) -> None:
    with tarfile.open(host.folder / "previous.tar", "w") as tar:
        for name in ("master.toml", "tinysns-slave.service"):
            tar.add(host.folder / name)
    host.install(schema, node)
    assert host.facts()["can_go_back"] is can_go_back


@pytest.mark.parametrize(("version", "is_old"), VERSIONS)
def test_an_old_release_is_found_after_another_one_was_installed(host: Host, version: str, is_old: bool) -> None:
    (host.folder / "site7/tinysns/__init__.py").write_text(f'__version__ = "{version}"\n')
    with tarfile.open(host.folder / "previous.tar", "w") as tar:
        for name in ("master.toml", "tinysns-slave.service"):
            tar.add(host.folder / name)
    assert (host.facts()["has_old_release"], host.facts()["can_go_back"]) == (is_old, not is_old)
    host.install(schema=8, node=3)
    assert not host.facts()["has_old_release"]
    assert (host.facts()["runs_old_release"], host.facts()["saved_old_release"]) == (False, is_old)
    (process := host.folder / "proc/51").mkdir(parents=True)
    (process / "environ").write_text(f"A=1\0PYTHONPATH={host.folder}/site7\0")
    for unit, is_ours in (("tinysns-slave", True), ("tinysns-probe", False)):
        (process / "cgroup").write_text(f"0::/system.slice/{unit}.service\n")
        assert host.facts()["runs_old_release"] is (is_old and is_ours)


def test_without_settings_only_the_release_is_described(host: Host, capsys: pytest.CaptureFixture[str]) -> None:
    (host.folder / "site7/tinysns/__init__.py").write_text('__version__ = "0.8.0"\n')
    host.program.main()
    expected = {"oldest_neighbour": "0.9.0", "has_old_release": True, "runs_old_release": False}
    assert json.loads(capsys.readouterr().out) == expected


def test_the_top_level_of_settings_is_read_as_tomllib_reads_it(host: Host) -> None:
    text = """# written by ansible
name = "a # b = ]\\" c"  # edited, with "one quote
hold_seconds=2.5
routers = ["127.0.0.1:3010", "127.0.0.2:3010"]
members = [
  { name = "a,]", node = 1, votes = false },
  # { name = "b", node = 2 },
  { name = "c", node = 3, public = "203.0.113.3" },
]

[tls]
routers = ["127.0.0.1:3014"]
"""
    assert host.program.parse_toml_top_level(text) == tomllib.loads(text) | {"tls": {}}


@pytest.mark.programs
def test_the_service_gets_the_named_python_or_the_first_usable_one_or_the_pinned_one(host: Host) -> None:
    default, missing, newer = (host.folder / name for name in ("python3", "python3.14", "python3.12"))
    host.program.DEFAULT_PYTHON, host.program.NEWER_PYTHONS = str(default), [str(missing), str(newer)]

    def chosen_with(program: Path, script: str) -> dict[str, str]:
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o755)
        return host.program.service_python(str(default))

    assert chosen_with(default, "exit 1") == {"path": "", "version": "pinned"}
    assert chosen_with(newer, "echo 3.12") == {"path": str(newer), "version": "3.12"}
    assert chosen_with(default, "echo 3.11") == {"path": str(default), "version": "3.11"}
    assert host.program.service_python("/opt/python")["path"] == "/opt/python"


@pytest.mark.programs
def test_a_python_that_only_its_owner_can_reach_is_not_chosen(host: Host) -> None:
    assert host.program.service_python("/usr/bin/python3")["path"] == "/usr/bin/python3"
    host.folder.chmod(0o700)
    host.program.DEFAULT_PYTHON, host.program.NEWER_PYTHONS = shutil.copy("/usr/bin/python3", host.folder), []
    assert host.program.service_python(host.program.DEFAULT_PYTHON)["version"] == "pinned"


def test_a_disk_of_fstab_that_is_not_mounted_is_found(host: Host) -> None:
    host.program.FSTAB = host.folder / "fstab"
    host.program.FSTAB.write_text("a / ext4\n# b /disks ext4\nUUID=1\t/disks/one/ xfs nofail\nc /disks/on xfs\n")
    (mounts := host.folder / "proc/self/mounts").parent.mkdir(parents=True)
    mounts.write_text("a / ext4\n")
    assert host.program.unmounted(Path("/disks/one/sns")) == ["/disks/one"]
    mounts.write_text("a / ext4\nb /disks/one xfs\n")
    assert host.program.unmounted(Path("/disks/one/sns")) == []
