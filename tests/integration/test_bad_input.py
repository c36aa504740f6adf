"""Real processes report an operator's mistake in one line, with exit status 2, and refuse bad messages."""

import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import grpc
import pytest

from tests.direct import plain_channel
from tinysns.local.local_cluster import LocalCluster
from tinysns.wire.csce438 import sns_pb2, sns_pb2_grpc
from tinysns.wire.v1 import sns_pb2 as v1
from tinysns.wire.v1 import sns_pb2_grpc as v1_grpc

pytestmark = pytest.mark.cluster

CLUSTER = {"hosts": 1}


def run(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-m", *arguments], capture_output=True, text=True, timeout=120, check=False)


def assert_one_sentence(done: subprocess.CompletedProcess[str], *words: str) -> None:
    assert done.returncode == 2
    assert len(done.stderr.strip().splitlines()) == 1, done.stderr
    for word in words:
        assert word in done.stderr


@pytest.mark.parametrize("process", ["master", "slave", "router"])
def test_a_missing_settings_file_is_reported(process: str, tmp_path: Path) -> None:
    assert_one_sentence(run(f"tinysns.{process}", str(tmp_path / "none.toml")), "none.toml", "deploy.yml")


@pytest.mark.parametrize("process", ["master", "slave", "router"])
def test_a_misspelt_setting_is_reported(process: str, make_service: Callable[..., LocalCluster]) -> None:
    service = make_service(1)
    path = service.folder / ("router.toml" if process == "router" else f"h1/{process}.toml")
    path.write_text("lisen = 1\n" + path.read_text())
    assert_one_sentence(run(f"tinysns.{process}", str(path)), "lisen")


@pytest.fixture
def created(make_service: Callable[..., LocalCluster]) -> Path:
    """The folder of a cluster that has never run."""
    service = make_service(2)
    service.create()
    return service.folder


def test_a_master_without_a_created_cluster_is_reported(created: Path) -> None:
    shutil.rmtree(created / "h1/data")
    (created / "h1/data").mkdir()
    assert_one_sentence(run("tinysns.master", str(created / "h1/master.toml")), "no member", "deploy.yml")


def test_a_missing_data_folder_is_reported(created: Path) -> None:
    shutil.rmtree(created / "h1/data")
    assert_one_sentence(run("tinysns.master", str(created / "h1/master.toml")), "h1/data is missing", "mount")


def test_a_second_master_on_the_same_host_is_refused(service: LocalCluster) -> None:
    second = run("tinysns.master", str(service.folder / "h1/master.toml"))
    assert_one_sentence(second, "another master runs", str(service.master_pid("h1")))


def test_a_port_in_use_is_reported(service: LocalCluster) -> None:
    assert_one_sentence(run("tinysns.router", str(service.folder / "router.toml")), service.router, "uses that port")


def test_data_of_another_member_is_refused(created: Path) -> None:
    (created / "h1/data").rename(created / "h1/kept")
    (created / "h2/data").rename(created / "h1/data")
    assert_one_sentence(run("tinysns.master", str(created / "h1/master.toml")), "node 2", "node 1")


def test_an_invitation_does_not_create_an_existing_member_again(created: Path) -> None:
    done = run("tinysns.master", "found", "--invite", "another", str(created / "h1/master.toml"))
    assert_one_sentence(done, "founded already", "local")


async def test_bad_messages_are_refused_with_a_reason_and_the_next_call_works(service: LocalCluster) -> None:
    leader = service.masters[await service.leader()]
    async with plain_channel(leader) as channel:
        course = sns_pb2_grpc.SNSServiceStub(channel)
        login = channel.unary_unary("/csce438.SNSService/Login")
        with pytest.raises(grpc.aio.AioRpcError) as broken:
            await login(b"\xff\xff\xff", timeout=60)
        assert broken.value.code() is grpc.StatusCode.INVALID_ARGUMENT
        with pytest.raises(grpc.aio.AioRpcError) as oversized:
            await login(b"\x0a" + b"x" * (8 << 20), timeout=60)
        assert oversized.value.code() is grpc.StatusCode.RESOURCE_EXHAUSTED
        assert (await course.Login(sns_pb2.Request(username="no such name!"), timeout=60)).msg == "Invalid Username"
        call = v1_grpc.SnsStub(channel).Timeline(v1.TimelineRequest(user="nobody"), timeout=60)
        with pytest.raises(grpc.aio.AioRpcError) as unknown:
            await call.read()
        assert unknown.value.code() is grpc.StatusCode.NOT_FOUND
        assert "nobody" in unknown.value.details()
        write = v1_grpc.SnsStub(channel).Write(timeout=60)
        await write.write(v1.Command(session=1, number=1, post=v1.Post(author="ann", texts=["x" * 70_000])))
        (answer,) = (await write.read()).answers
        assert answer.outcome == v1.INVALID
        assert "65536" in answer.detail
        assert (await course.Login(sns_pb2.Request(username="ann"), timeout=60)).msg == "Login Successful!"
