"""Playbooks that copy the data spare the master's reserve, accept no corrupt copy, and remove interrupted ones.

The host is this machine. Its `sns` checks no room, so only the playbooks protect the reserve.
"""

import json
import os
import re
import shutil
import signal
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
import raftnode
import yaml

from tests.ansible.playbook import BIN, REPOSITORY, Outcome, play
from tests.ansible.test_playbooks import only_room, with_another_sns
from tests.lab.service import wait_until
from tinysns.domain import levels
from tinysns.domain.events import DataDiffers
from tinysns.domain.positions import index_after_restore
from tinysns.storage import backup_file, backups, wrong_data
from tinysns.storage.damage import Unreadable
from tinysns.storage.schema import StateError, write_empty

pytestmark = pytest.mark.ansible

CONTENTS = {"cluster_id": "c1", "applied_index": 1, "users": 0, "follows": 0, "posts": 0}
HELD = {"state": "founded", "cluster_id": "c1", "users": 0, "posts": 0, "applied_index": 1, "plan": None}
# Each file NAME.corrupt is the error of one backup. With PAUSE, a backup waits after its copy until that pipe closes.
SNS = """#!/bin/sh
for last; do :; done
case "$1 $2" in
  "status --json") echo '{status}' ;;
  "backup --at-least")
    for error in {folder}/*.corrupt; do test -e "$error" && cat "$error" >&2 && rm "$error" && exit 1; done
    cp {folder}/made.db "$last"
    if [ -n "$PAUSE" ]; then {{ echo > "$PAUSE.reached"; cat; }} < "$PAUSE"; fi
    echo '{contents}' ;;
  "restore look") echo '{held}' ;;
  "restore prepare") cmp "$last" {folder}/made.db && echo "Error: $last is damaged; $4 $6" >&2; exit 1 ;;
esac
"""
MORE_THAN_ANY_DISK_MB = 999_999_000


class Host:
    def __init__(self, folder: Path, names: str = "a", **of_masters: object) -> None:
        """Each letter of `names` is a name of this machine. The first one leads, and the last one is ahead."""
        masters = [{"name": name, "serving": True, "applied_index": n} | of_masters for n, name in enumerate(names, 1)]
        self.folder, self.data, self.room, self.backups = folder, folder / "data", folder / "a room", folder / "backups"
        self.room.mkdir()
        (self.data / "state/0").mkdir(parents=True)
        (self.data / "state/current").write_text("0\n")
        write_empty(self.data / "state/0/sns.db", "c1")
        self.set_reserve(64)
        answers = {"status": {"leader": "a", "masters": masters, "voters_healthy": True}, "contents": CONTENTS}
        answers["held"] = HELD | {"data": str(self.data)}
        texts = {name: json.dumps(value) for name, value in answers.items()}
        (folder / "sns").write_text(SNS.format(folder=folder, **texts))
        self.made = folder / "made.db"
        raftnode.found(str(self.data / "log"), [1])  # only the backup needs it
        backups.make(self.data / "state", self.made, 0, 0)
        shutil.rmtree(self.data / "log")
        (folder / "sns").chmod(0o755)
        (folder / "backup.yml").write_text(with_another_sns("backup.yml", folder))
        restore = (REPOSITORY / "playbooks/restore.yml").read_text().replace("/usr/local/bin/sns", str(folder / "sns"))
        invocation, _, _, prepare, *_ = yaml.safe_load(restore)
        (folder / "restore.yml").write_text(yaml.safe_dump([invocation, prepare]))
        settings = {
            "ansible_connection": "local",
            "ansible_become": False,
            "ansible_python_interpreter": sys.executable,
        }
        settings |= {"tinysns_config": str(folder), "backup_folder": str(self.backups)}
        groups = {group: {"hosts": dict.fromkeys(names)} for group in ("masters", "slaves")}
        groups["router"] = {"hosts": {"a": None}}
        (folder / "hosts.yml").write_text(yaml.safe_dump({"all": {"children": groups, "vars": settings}}))

    def set_reserve(self, reserve_mb: int) -> None:
        (self.folder / "master.toml").write_text(f'data = "{self.data}"\nreserve_mb = {reserve_mb}\n')

    def words(self, playbook: str) -> tuple[str, ...]:
        home = f"-ecluster_home={self.folder}"
        return str(self.folder / playbook), "-i", str(self.folder / "hosts.yml"), "-e", only_room(self.room), home

    def run(self, playbook: str, *arguments: str) -> Outcome:
        return play(*self.words(playbook), *arguments)

    def copies(self) -> list[Path]:
        return list(self.room.glob("*/copy"))

    @contextmanager
    def paused_backup(self) -> Iterator[subprocess.Popen[bytes]]:
        pause, reached = self.folder / "pause", self.folder / "pause.reached"
        os.mkfifo(pause)
        variables = {"PAUSE": str(pause), "ANSIBLE_CONFIG": str(REPOSITORY / "ansible.cfg")}
        variables["ANSIBLE_LOCAL_TEMP"] = variables["ANSIBLE_REMOTE_TMP"] = str(self.folder / "temporary")
        command = (BIN / "ansible-playbook", *self.words("backup.yml"))
        with (
            subprocess.Popen(command, env=os.environ | variables, stdin=subprocess.DEVNULL) as process,
            pause.open("r+b", buffering=0),
        ):
            while not reached.exists():
                with pytest.raises(subprocess.TimeoutExpired):
                    process.wait(0.1)
            yield process


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


def test_a_backup_that_would_take_the_reserve_is_refused_first(host: Host) -> None:
    host.set_reserve(MORE_THAN_ANY_DISK_MB)
    outcome = host.run("backup.yml")
    assert outcome.status != 0
    assert "must stay free for the master. To continue, make room, or add -e backup_room=" in outcome.prose
    assert os.listdir(host.room) == []


def test_a_backup_removes_the_copies_of_interrupted_ones_only(host: Host) -> None:
    killed, old, own = (host.room / f"tinysns-backup-{name}" for name in ("killed00", "earlier0", "20261231"))
    files = (killed / "copy", killed / "..who", old / "copy", own / "mine.db", host.backups / ".tinysns-0.part/draft")
    for file in files:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    for path in (old, old / "copy", own, own / "mine.db"):
        os.utime(path, (0, 0))
    with host.paused_backup() as first:
        (running,) = set(host.copies()) - set(files)
        host.run("backup.yml").succeeded()
        assert host.copies() == [running]
    assert first.returncode == 0
    assert list(host.room.rglob("*")) == [own, own / "mine.db"]
    assert {(path.suffix, path.read_bytes()) for path in host.backups.iterdir()} == {(".db", host.made.read_bytes())}


@pytest.mark.parametrize("corrupt", [1, pytest.param(3, marks=pytest.mark.tier("long"))])
def test_a_backup_names_hosts_with_corrupt_data_and_uses_another_one(tmp_path: Path, corrupt: int) -> None:
    host = Host(tmp_path, "abc")
    for number in range(corrupt):
        (tmp_path / f"{number}.corrupt").write_text(f"Error: {Unreadable(Path('sns.db'), 'a text is not UTF-8')}")
    outcome = host.run("backup.yml")
    assert "c: sns.db is damaged or its disk cannot read it (a text is not UTF-8)." in outcome.prose
    if corrupt == 1:
        assert "b has made the backup" in outcome.succeeded().prose
        assert "replace.yml -e replace_host=c -e replace_discard=yes" in outcome.prose
    else:
        assert (outcome.status, "a: sns.db is damaged" in outcome.prose) == (2, True)
    assert (len([*host.backups.glob("*")]), host.copies()) == (corrupt == 1, [])


def test_a_backup_passes_over_a_host_with_wrong_data_and_warns_of_a_dispute(tmp_path: Path) -> None:
    host = Host(tmp_path, "abc", data_cause={"code": "data_disputed", "sentence": "a and b differ"})
    wrong_data.write_mark(host.data / "state/0/sns.db", DataDiffers(table="posts", host="c"))
    with pytest.raises(StateError) as raised:
        backups.make(host.data / "state", tmp_path / "wrong.db", 0, 0)
    (tmp_path / "0.corrupt").write_text(f"Error: {raised.value}")
    prose = host.run("backup.yml").succeeded().prose
    assert re.search(
        "b has made the backup, because .* on c: .* differs .* in the table posts. .* -e replace_host=c ", prose
    )
    assert "the backup from b may be wrong, because a and b differ" in prose


@pytest.mark.usefixtures("each_ansible")
def test_a_backup_with_a_newer_schema_is_kept(host: Host) -> None:
    backup_file.unseal(host.made)
    with closing(sqlite3.connect(host.made)) as database:
        database.execute(f"PRAGMA user_version = {levels.NEWEST + 1}")
    backup_file.seal(host.made)
    outcome = host.run("backup.yml").succeeded()
    assert [path.read_bytes() for path in host.backups.iterdir()] == [host.made.read_bytes()]
    assert re.search(f"WARNING: .* has schema version {levels.NEWEST + 1}", outcome.prose)
    checked = subprocess.run((sys.executable, REPOSITORY / "scripts/check_backup", host.made), capture_output=True)
    assert (checked.returncode, checked.stdout) == (3, b"")


@pytest.mark.tier("long")  # two runs of Ansible
def test_a_wrong_checksum_is_found_on_this_machine(host: Host) -> None:
    host.made.write_bytes(host.made.read_bytes().replace(b"c1", b"c2"))
    backup, restore = host.run("backup.yml"), host.run("restore.yml", "-e", f"restore_from={host.made}")
    assert (backup.status, restore.status, os.listdir(host.backups)) == (2, 2, [])
    assert "has a wrong checksum" in backup.prose
    assert f"{host.made} has a wrong checksum" in restore.prose


def encrypt(host: Host) -> tuple[Path, str]:
    """Return an encrypted copy of the backup, and the option with its password."""
    (password := host.folder / "password").write_text("only for this test\n")
    option, vault = f"--vault-password-file={password}", host.folder / "vault.db"
    command = (BIN / "ansible-vault", "encrypt", option, "--output", vault, host.made)
    subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    return vault, option


@pytest.mark.usefixtures("each_ansible")
def test_an_encrypted_backup_reaches_the_host_decrypted_and_leaves_no_copy(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    vault, password = encrypt(host)
    for name in ("ANSIBLE_LOCAL_TEMP", "ANSIBLE_REMOTE_TMP", "TMPDIR"):
        monkeypatch.setenv(name, str(host.folder))
    said = host.run("restore.yml", "-e", f"restore_from={vault}", password).prose
    assert ("checksum right" in said, f"{vault} is damaged" in said) == (True, True), "the host has compared the upload"
    files = [Path(folder, name) for folder, _, names in os.walk(host.folder) for name in names]
    assert [file for file in files if file.read_bytes() == host.made.read_bytes()] == [host.made]


@pytest.mark.parametrize("ending", [signal.SIGKILL, pytest.param(signal.SIGHUP, marks=pytest.mark.tier("long"))])
def test_no_decrypted_copy_outlives_a_killed_restore(host: Host, ending: signal.Signals) -> None:
    vault, password = encrypt(host)
    plays, note = yaml.safe_load((host.folder / "restore.yml").read_text()), host.folder / "note"
    tell = f"echo {{{{ restore_plain_path }}}} > {note}.new; mv {note}.new {note}"
    # Ansible's workers have their own process groups, so the task ends by itself when the note is gone.
    plays[-1]["tasks"][1:] = [{"shell": f"{tell}; while [ -e {note} ]; do sleep 0.1; done"}]
    (host.folder / "restore.yml").write_text(yaml.safe_dump(plays))
    variables = dict.fromkeys(("ANSIBLE_LOCAL_TEMP", "ANSIBLE_REMOTE_TMP"), str(host.folder / "temporary"))
    variables["ANSIBLE_CONFIG"] = str(REPOSITORY / "ansible.cfg")
    command = (BIN / "ansible-playbook", *host.words("restore.yml"), f"-erestore_from={vault}", password)
    with subprocess.Popen(command, env=os.environ | variables, stdin=subprocess.DEVNULL, process_group=0) as playbook:
        try:
            wait_until(note.exists, lambda: "the backup is decrypted")
            plain = Path(note.read_text().strip())
            assert (plain.read_bytes(), plain.parent.stat().st_mode & 0o077) == (host.made.read_bytes(), 0)
        finally:
            os.killpg(playbook.pid, ending)
            note.unlink(missing_ok=True)
    wait_until(lambda: not plain.parent.exists(), lambda: f"{plain} is removed", 30)


@pytest.mark.usefixtures("each_ansible")
@pytest.mark.parametrize("is_encrypted", [False, pytest.param(True, marks=pytest.mark.tier("long"))])
def test_after_the_upload_a_restore_removes_only_a_decrypted_copy(host: Host, is_encrypted: bool) -> None:
    file, *options = encrypt(host) if is_encrypted else (host.made,)
    plays = yaml.safe_load((host.folder / "restore.yml").read_text())
    plays[-1]["tasks"].append({"assert": {"that": f"(restore_plain_path is exists) != {is_encrypted}"}})
    (host.folder / "restore.yml").write_text(yaml.safe_dump(plays))
    host.run("restore.yml", "-e", f"restore_from={file}", "--check", *options).succeeded()
    assert file.exists()


@pytest.mark.tier("long")  # four runs of Ansible
def test_an_encrypted_backup_that_cannot_be_restored_gets_advice(host: Host) -> None:
    host.made.write_bytes(host.made.read_bytes().replace(b"c1", b"c2"))
    vault, password = encrypt(host)
    decrypt = f"ansible-vault decrypt --output decrypted.db {vault}"
    corrupt = host.run("restore.yml", "-e", f"restore_from={vault}", password).errors
    assert ("decrypted.db has a wrong checksum" in corrupt, decrypt in corrupt) == (True, True)
    (host.folder / "password").write_text("wrong\n")
    for options in ((), (password,)):
        refused = host.run("restore.yml", "-e", f"restore_from={vault}", *options).errors
        assert ("--ask-vault-pass" in refused, decrypt in refused) == (True, True)


@pytest.mark.parametrize(("mount_of", "needed_mb"), [("/", 10), ("$2", 20)], ids=["one mount", "two mounts"])
def test_an_upload_counts_twice_between_two_mounts_of_one_disk(host: Host, mount_of: str, needed_mb: int) -> None:
    script = f'. roles/cluster/files/room.sh; df() {{ echo "{mount_of}"; }}; moving_mb 10 "$@"'
    assert int(subprocess.check_output(("sh", "-c", script, "sh", host.room, host.data), cwd=REPOSITORY)) == needed_mb


@pytest.mark.tier("long")  # three runs of Ansible
def test_a_restore_keeps_the_reserve_and_leaves_no_upload(host: Host) -> None:
    file = host.made
    assert "the same cluster, c1" in host.run("restore.yml", "-e", f"restore_from={file}", "--check").succeeded().prose
    refused = host.run("restore.yml", "-e", f"restore_from={file}").prose
    assert f"{file} is damaged" in refused
    assert f" {index_after_restore(HELD['applied_index'])}" in refused, "the log begins after that of the host"
    assert os.listdir(host.data) == ["state"]
    host.set_reserve(MORE_THAN_ANY_DISK_MB)
    (host.data / ".tinysns-upload").write_text("of an interrupted restore")
    assert "must stay free for the master" in host.run("restore.yml", "-e", f"restore_from={file}").prose
    assert os.listdir(host.data) == ["state"]
    assert os.listdir(host.room) == []
