"""The examples in other languages need the router in their arguments only to start."""

import asyncio
import shutil
import subprocess
from pathlib import Path

import grpc
import pytest

from tinysns.local.local_cluster import LocalCluster, until
from tinysns.wire.v1.router_pb2 import RouteRequest
from tinysns.wire.v1.router_pb2_grpc import RouterStub

pytestmark = [pytest.mark.downloads, pytest.mark.cluster]

ROOT = Path(__file__).parents[2]
BUILD_AND_RUN = {
    "javascript": ("npm ci --silent", "node client.js"),
    "cpp": ("make --silent", "../../build/examples/client"),
}


async def cut_off_h1(cluster: LocalCluster) -> None:
    """Its router still answers, but only with its own master."""

    async def is_alone() -> bool:
        async with grpc.aio.insecure_channel(cluster.router) as channel:
            route = await RouterStub(channel).GetRoute(RouteRequest(), timeout=60)
        return [route.primary, *route.backups] == [cluster.masters["h1"]]

    cluster.cuts.file(["h1"]).touch()
    await until(is_alone, "the router has lost the other masters")


async def kill_h1(cluster: LocalCluster) -> None:
    cluster.kill_host("h1")


@pytest.mark.parametrize("language", BUILD_AND_RUN)
async def test_an_example_outlasts_the_host_of_its_router(
    tmp_path_factory: pytest.TempPathFactory, language: str
) -> None:
    copy = tmp_path_factory.mktemp("example")
    shutil.copytree(ROOT / "proto", copy / "proto")
    folder = shutil.copytree(ROOT / "examples" / language, copy / "examples" / language)
    build, run = BUILD_AND_RUN[language]
    await asyncio.to_thread(subprocess.run, build.split(), cwd=folder, check=True)
    with LocalCluster(copy / "cluster", hosts=3, can_be_cut=True) as cluster:
        cluster.start()
        await cluster.ready()
        example = await asyncio.create_subprocess_exec(*run.split(), cluster.router, cwd=folder, stdout=subprocess.PIPE)
        assert example.stdout is not None
        try:
            await asyncio.wait_for(example.stdout.readuntil(b"ann: hello"), 60)
            for fault in (cut_off_h1, kill_h1):
                await fault(cluster)
                for name in cluster.names[1:]:  # whichever has the timeline
                    cluster.kill_master(name)
                async with cluster.client() as client:
                    await client.user("ann").post("still here?")
                await asyncio.wait_for(example.stdout.readuntil(b"ann: still here?"), 60)
        finally:
            example.kill()
            await example.wait()
