"""The programs of docs/grpc.md need the router in their arguments only to start, and outlast each kind of fault."""

import asyncio
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import grpc
import pytest

from bench.stub import OPTIONS
from tests.docs.pages import ROOT, blocks
from tests.integration.forgiving_slave import FORGIVING
from tinysns.local.local_cluster import LocalCluster
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

RECIPE, ACCOUNTS = blocks("docs/grpc.md", ("python",))
BUILD_AND_RUN = {
    "javascript": ("npm ci --silent", "node client.js"),
    "cpp": ("make --silent", "../../build/examples/client"),
    "go": ("make --silent", "../../build/examples/go/client"),
}


def test_the_recipe_has_the_options_that_tests_and_benchmarks_use() -> None:
    assert {name: int(value) for name, value in re.findall(r'"(grpc\.\S+)", ([\d_]+)', RECIPE)} == OPTIONS


@pytest.mark.cluster
async def test_the_lines_for_accounts_protect_a_name(tmp_path: Path) -> None:
    with LocalCluster(tmp_path, 1) as cluster:
        cluster.start()
        await cluster.ready()
        credentials = grpc.ssl_channel_credentials(cluster.ca.read_bytes())
        options = [("grpc.default_authority", "master.tinysns")]
        with grpc.secure_channel(cluster.client_masters["h1"], credentials, options) as channel:
            names = {"sns": SnsStub(channel), "pb": sns_pb2}
            await asyncio.to_thread(exec, f"import hashlib, secrets, uuid\n{ACCOUNTS}", names)
        async with cluster.client() as client:
            assert await client.user("cora", token=names["token"]).verify_token()


@asynccontextmanager
async def killed(cluster: LocalCluster, name: str) -> AsyncIterator[None]:
    cluster.kill_host(name)
    yield
    cluster.revive_host(name)


@asynccontextmanager
async def partitioned(cluster: LocalCluster, name: str) -> AsyncIterator[None]:
    cluster.cuts.file([name]).touch()
    yield
    cluster.cuts.remove_all()


@asynccontextmanager
async def hung(cluster: LocalCluster, name: str) -> AsyncIterator[None]:
    pids = cluster.pid(name), cluster.master_pid(name)
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in reversed(pids):
            os.kill(pid, signal.SIGCONT)


async def build(language: str, copy: Path, router: str) -> tuple[list[str], Path]:
    """Return the command that runs the program, and its directory."""
    shutil.copytree(ROOT / "proto", copy / "proto")
    if language == "python":
        return [sys.executable, "-uc", RECIPE.replace("127.0.0.1:3010", router)], copy
    if language == "go" and not shutil.which("go"):
        pytest.skip("it needs Go")
    folder = shutil.copytree(ROOT / "examples" / language, copy / "examples" / language)
    make, run = BUILD_AND_RUN[language]
    await asyncio.to_thread(subprocess.run, make.split(), cwd=folder, check=True)
    return [*run.split(), router], folder


@pytest.mark.downloads
@pytest.mark.cluster
@pytest.mark.parametrize("language", ["python", *BUILD_AND_RUN])
async def test_a_program_prints_each_post_once_whichever_host_fails(
    tmp_path_factory: pytest.TempPathFactory, language: str
) -> None:
    copy = tmp_path_factory.mktemp("example")
    with LocalCluster(copy / "cluster", hosts=3, can_be_cut=True, run_slave=FORGIVING) as cluster:
        command, folder = await build(language, copy, cluster.router)
        cluster.start()
        await cluster.ready()
        cluster.kill_host("h3")  # the program must use it later
        program = await asyncio.create_subprocess_exec(*command, cwd=folder, stdout=subprocess.PIPE)
        assert program.stdout is not None
        try:
            await asyncio.wait_for(program.stdout.readuntil(b"ann: hello"), 60)
            await program.stdout.readline()
            cluster.revive_host("h3")
            async with cluster.client() as client:
                for fault in (killed, partitioned, hung):
                    for name in cluster.names:  # whichever has the timeline
                        await cluster.ready()
                        async with fault(cluster, name):
                            await client.user("ann").post(text := f"{name} is {fault.__name__}")
                            assert await asyncio.wait_for(program.stdout.readline(), 60) == f"ann: {text}\n".encode()
        finally:
            program.kill()
            await program.wait()
