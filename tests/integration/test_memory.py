"""No client takes a master or a router past the memory in docs/figures.md, or makes another client's calls fail."""

import asyncio
import re
import resource
import sys
import time
from pathlib import Path

import pytest

from tests.course.clients import CourseClient
from tests.direct import plain_channel
from tests.integration.greedy_client import AUTHOR, CASES, READER, SPAMMER, TEXT
from tests.integration.stub_traffic import new_key
from tinysns.wire.v1 import sns_pb2 as pb
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

pytestmark = [pytest.mark.cluster, pytest.mark.minutes]

CLUSTER = {"hosts": 1}
BASE_BYTES, CALL_BYTES = 1 << 30, 96 << 10
CAP_BYTES = 2 << 30  # it also counts pages that were never used
USERS = [f"{number:064}" for number in range(50_000)]  # a list of 3 MB
SECONDS = 5


def reset_peak(pid):
    Path(f"/proc/{pid}/clear_refs").write_text("5")


def peak_bytes(pid):
    return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) << 10


@pytest.fixture
async def pids(service):
    """The cases share these processes, so that what they leave behind adds up."""
    pids = {"master": service.master_pid("h1"), "router": service.pid("router")}
    if resource.prlimit(pids["master"], resource.RLIMIT_DATA)[0] == resource.RLIM_INFINITY:
        async with service.client() as client:
            session = client.session()
            await asyncio.gather(*map(session.login, [AUTHOR, READER, SPAMMER, *USERS]))
            await session.follow(READER, AUTHOR)
            await asyncio.gather(*(session.post(AUTHOR, [TEXT]) for _ in range(20)))
        for pid in pids.values():
            resource.prlimit(pid, resource.RLIMIT_DATA, (CAP_BYTES, CAP_BYTES))
    for pid in pids.values():
        reset_peak(pid)
    return pids


async def call_everything(stub, course):
    await stub.GetUsers(pb.UsersRequest(), timeout=120)
    await stub.GetPosts(pb.PostsRequest(timeline_of=READER), timeout=120)
    await stub.List(pb.ListRequest(user=READER), timeout=120)
    for texts in (["short"], 15 * [TEXT]):
        await stub.CreatePost(pb.CreatePostRequest(author=SPAMMER, texts=texts, key=new_key()), timeout=120)
    await course.call("List", READER, timeout=120)
    async with course.timeline(READER) as timeline:
        assert {len(text) for text in await timeline.read(20)} == {len(TEXT)}


@pytest.mark.parametrize(
    ("case", "process"),
    [(case, "master") for case in CASES] + [(case, "router") for case in CASES if "course" in case],
)
async def test_a_greedy_client_exhausts_no_server_and_fails_no_other_client(service, pids, case, process):
    address = service.router if process == "router" else service.masters["h1"]
    command = (sys.executable, "-m", "tests.integration.greedy_client", case, address)
    greedy = await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE)
    try:
        calls = int(await greedy.stdout.readline())
        async with plain_channel(service.masters["h1"]) as master, plain_channel(service.router) as router:
            end = time.monotonic() + SECONDS
            while time.monotonic() < end:
                await call_everything(SnsStub(master), CourseClient(router))
    finally:
        if greedy.returncode is None:
            greedy.kill()
        await greedy.wait()
    assert max(map(peak_bytes, pids.values())) < BASE_BYTES + CALL_BYTES * calls
