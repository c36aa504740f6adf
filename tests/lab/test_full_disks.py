"""Posts fill all disks, and the section "Full disks" of docs/operations.md leads out. In a lab of its own."""

import json
import re
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from tests.ansible.playbook import play
from tests.lab import own_lab

pytestmark = [pytest.mark.lab, pytest.mark.own_lab, pytest.mark.timeout(1800)]

ENVIRONMENT = own_lab.environment("labfull", LAB_DATA_MB="300")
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

lab = partial(own_lab.checked, ENVIRONMENT)


def run(playbook: str, *arguments: str) -> str:
    return play(playbook, "-i", "inventory/lab-three.yml", *arguments, environment=ENVIRONMENT).succeeded().prose


def on_h1(command: str) -> str:
    """The output and the exit status."""
    return lab("ssh", "h1", f"{{ {command}; }} 2>&1; echo status $?")


@pytest.fixture(autouse=True)
def _deployed() -> Iterator[None]:
    own_lab.hosts(ENVIRONMENT, "purge")  # of a run that was killed
    try:
        lab("up", "--hosts", "3")
        run("deploy.yml")
        yield
    finally:
        lab("purge")


def test_a_cluster_that_posts_have_filled_is_read_backed_up_and_freed(tmp_path: Path) -> None:
    lab("ssh", "h1", "sns login ann && sns login bob && sns follow bob ann")
    on_h1(f"while sleep 3; sns post ann probe; do {FLOOD}; done")  # the masters free some space in between
    assert re.search(r"no disk space for posts.*\nstatus 1\n", on_h1("sns post ann refused"))
    assert re.search(r"refuses posts.*Full disks.*status 3\n", " ".join(on_h1("sns status").split()) + "\n")

    assert on_h1("sns list bob").endswith("status 0\n")
    course = lab("exec", str(own_lab.REPOSITORY / ".venv/bin/python"), "-c", COURSE_CLIENT)
    assert course.splitlines()[1:] == ["ann bob", "ann"]

    backup = run("playbooks/backup.yml", "-e", f"backup_folder={tmp_path}")
    count = int(lab("ssh", "h1", "sns-sql 'SELECT count(*) FROM posts'"))
    assert f"posts {count}" in backup
    run("deploy.yml", "-e", json.dumps({"master_retention_posts": count // 3}))
    assert on_h1("sns post ann accepted").endswith("status 0\n")
    assert count // 3 < len(lab("ssh", "h1", "sns timeline bob --json | cut -c 1-20").splitlines()) < count // 2
