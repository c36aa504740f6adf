"""The examples in other languages need the router in their arguments only to start."""

import asyncio
import shutil
import subprocess
from pathlib import Path

import pytest

from tinysns.local.local_cluster import LocalCluster

pytestmark = [pytest.mark.downloads, pytest.mark.cluster]

ROOT = Path(__file__).parents[2]
BUILD_AND_RUN = {
    "javascript": ("npm ci --silent", "node client.js"),
    "cpp": ("make --silent", "../../build/examples/client"),
}


@pytest.mark.parametrize("language", BUILD_AND_RUN)
async def test_an_example_outlasts_the_host_of_its_router(
    tmp_path_factory: pytest.TempPathFactory, language: str
) -> None:
    copy = tmp_path_factory.mktemp("example")
    shutil.copytree(ROOT / "proto", copy / "proto")
    folder = shutil.copytree(ROOT / "examples" / language, copy / "examples" / language)
    build, run = BUILD_AND_RUN[language]
    await asyncio.to_thread(subprocess.run, build.split(), cwd=folder, check=True)
    with LocalCluster(copy / "cluster", hosts=3) as cluster:
        cluster.start()
        await cluster.ready()
        example = await asyncio.create_subprocess_exec(*run.split(), cluster.router, cwd=folder, stdout=subprocess.PIPE)
        assert example.stdout is not None
        try:
            await asyncio.wait_for(example.stdout.readuntil(b"ann: hello"), 60)
            cluster.kill_host("h1")
            for name in cluster.names[1:]:  # whichever has the timeline
                cluster.kill_master(name)
            async with cluster.client() as client:
                await client.user("ann").post("still here?")
            await asyncio.wait_for(example.stdout.readuntil(b"ann: still here?"), 60)
        finally:
            example.kill()
            await example.wait()
