"""Posts fill all disks, and the section "Full disks" of docs/recovery.md leads out."""

import json
import re
from pathlib import Path

import pytest

from tests.ansible.playbook import play
from tests.lab.own_lab import Lab
from tests.lab.service import DATA, REPOSITORY, Service

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

LEAVE_270_MB = f"sudo fallocate -l $(($(df --output=avail -BM {DATA} | tail -1 | tr -dc 0-9) - 270))M {DATA}/other"
# Random letters, because the log compresses its entries.
FLOOD = "base64 -w 60000 /dev/urandom | head -n 5000 | sns post ann -"
COURSE_CLIENT = """
import grpc
from tinysns.wire.csce438 import sns_pb2, sns_pb2_grpc
service = sns_pb2_grpc.SNSServiceStub(grpc.insecure_channel("10.67.0.11:3010"))
print(service.Login(sns_pb2.Request(username="bob"), timeout=60).msg)
print(*service.List(sns_pb2.Request(username="bob"), timeout=60).all_users)
print(next(service.Timeline(iter([sns_pb2.Message(username="bob", msg="Set Stream")]), timeout=60)).username)
"""


@pytest.fixture
def lab(lab: Lab) -> Lab:
    """Without the users and posts of other tests."""
    lab.is_as_deployed = False
    return lab


def test_a_cluster_that_posts_have_filled_is_read_backed_up_and_freed(
    disposable: Service, lab: Lab, tmp_path: Path
) -> None:
    def on_h1(command: str) -> str:
        """Return the output and the exit status."""
        return disposable.on("h1", f"{{ {command}; }} 2>&1; echo status $?")

    disposable.on_all(LEAVE_270_MB)
    disposable.on("h1", "sns login ann && sns login bob && sns follow bob ann")
    on_h1(f"while sleep 3; sns post ann probe; do {FLOOD}; done")  # the masters free some space in between
    assert re.search(r"no disk space for posts.*\nstatus 1\n", on_h1("sns post ann refused"))
    assert re.search(r"refuses posts.*Full disks.*status 3\n", " ".join(on_h1("sns status").split()) + "\n")

    assert on_h1("sns list bob").endswith("status 0\n")
    course = lab.run("exec", str(REPOSITORY / ".venv/bin/python"), "-c", COURSE_CLIENT)
    assert course.splitlines()[1:] == ["ann bob", "ann"]

    backup = play("playbooks/backup.yml", "-e", f"backup_folder={tmp_path}").succeeded().prose
    count = int(disposable.on("h1", "sns-sql 'SELECT count(*) FROM posts'"))
    assert f"posts {count}" in backup
    deploy = ("deploy.yml", "-e", json.dumps({"master_retention_posts": count // 3}))
    refused = play(*deploy)
    assert (refused.changed, f"{count - count // 3:,} of {count:,} posts" in refused.errors) == ({}, True)
    play(*deploy, "-e", re.search(r"retention_confirm=\d+", refused.errors)[0]).succeeded()
    assert on_h1("sns post ann accepted").endswith("status 0\n")
    assert count // 3 < len(disposable.on("h1", "sns timeline bob --json | cut -c 1-20").splitlines()) < count // 2
