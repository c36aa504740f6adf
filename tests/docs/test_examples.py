"""The programs of docs/grpc.md need the router in their arguments only to start, and outlast each kind of fault."""

import asyncio
import math
import os
import re
import shutil
import signal
import subprocess
import sys
from asyncio.subprocess import Process
from collections.abc import AsyncIterator, Iterable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import grpc
import pytest

from bench.stub import OPTIONS
from tests.direct import NO_PROXY_OPTION, dead_proxy
from tests.docs.overloaded_master import Calls, overloaded_master
from tests.docs.pages import ROOT, blocks
from tests.integration.forgiving_slave import FORGIVING
from tests.waiting import until
from tinysns.local.local_cluster import LocalCluster
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

RECIPE, ACCOUNTS = blocks("docs/grpc.md", ("python",))
BUILD_AND_RUN = {  # the source, and the commands
    "JavaScript": ("javascript/client.js", "npm ci --silent", "node client.js"),
    "C++": ("cpp/client.cc", "make --silent", "../../build/examples/client"),
    "Go": ("go/client.go", "make --silent", "../../build/examples/go/client"),
}
# Each program ends with the loop over its timeline. These endings make it leave that loop at the post "bye", and stay
# alive, since its exit would close the timeline in any case.
ENDINGS = {
    "Python": ("\n", '\n    if post.text == "bye": break\ntime.sleep(600)'),
    "JavaScript": ("}\n", 'if (post.text === "bye") break; }\nawait sleep(600_000);'),
    "C++": ("true;\n  });\n}\n", 'post.text() != "bye"; }); std::this_thread::sleep_for(600s); }'),
    "Go": ("}\n}\n", 'if post.Text == "bye" { break } }\ntime.Sleep(600 * time.Second) }'),
}
DEADLINE_SECONDS = 15
OUTAGE_SECONDS = 8


def test_the_recipe_has_the_options_that_tests_and_benchmarks_use() -> None:
    assert {name: int(value) for name, value in re.findall(r'"(grpc\.\S+)", ([\d_]+)', RECIPE)} == OPTIONS


@pytest.mark.cluster
async def test_the_lines_for_accounts_protect_a_name(tmp_path: Path) -> None:
    with LocalCluster(tmp_path, 1) as cluster:
        cluster.start()
        await cluster.ready()
        credentials = grpc.ssl_channel_credentials(cluster.ca.read_bytes())
        options = [("grpc.default_authority", "master.tinysns"), NO_PROXY_OPTION]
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


@dataclass(frozen=True)
class Program:
    language: str
    folder: Path
    command: tuple[str, ...]

    @asynccontextmanager
    async def running(self, router: str, **variables: str) -> AsyncIterator[Process]:
        """Run the program with a proxy that it must not use."""
        if self.language == "Python":
            command = (*self.command[:-1], self.command[-1].replace("127.0.0.1:3010", router))
        else:
            command = (*self.command, router)
        environment = {name: value for name, value in os.environ.items() if not name.startswith("SNS_")}
        process = await asyncio.create_subprocess_exec(
            *command, cwd=self.folder, env=environment | dead_proxy() | variables, stdout=subprocess.PIPE
        )
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                process.kill()
            await process.wait()


def with_ending(language: str, source: str) -> str:
    old, new = ENDINGS[language]
    assert source.endswith(old)
    return source.removesuffix(old) + new


def build(language: str, copy: Path) -> Program:
    shutil.copytree(ROOT / "proto", copy / "proto")
    if language == "Python":
        return Program(language, copy, (sys.executable, "-uc", with_ending(language, RECIPE)))
    name, make, run = BUILD_AND_RUN[language]
    source = copy / "examples" / name
    shutil.copytree((ROOT / "examples" / name).parent, source.parent, ignore=shutil.ignore_patterns("node_modules"))
    source.write_text(with_ending(language, source.read_text()))
    subprocess.run(make.split(), cwd=source.parent, check=True)
    return Program(language, source.parent, tuple(run.split()))


Running = dict[str, Process]


@asynccontextmanager
async def side_by_side(programs: Iterable[Program], router: str, **variables: str) -> AsyncIterator[Running]:
    async with AsyncExitStack() as stack:
        yield {one.language: await stack.enter_async_context(one.running(router, **variables)) for one in programs}


async def next_line(language: str, process: Process) -> str:
    assert process.stdout is not None
    line = await asyncio.wait_for(process.stdout.readline(), 60)
    assert line, f"the program in {language} has exited"
    return line.decode().removesuffix("\n")


async def all_have_posted(running: Running) -> None:
    for language, process in running.items():
        while await next_line(language, process) != f"ann: hello from {language}":
            pass


async def all_print_next(running: Running, text: str) -> None:
    """Skip only the greetings of other programs, so that a missing or repeated post fails."""
    for language, process in running.items():
        while (line := await next_line(language, process)).startswith("ann: hello from "):
            pass
        assert line == f"ann: {text}", language


async def rejects_clients(cluster: LocalCluster, name: str) -> None:
    async def has_noticed() -> bool:
        status = await cluster.master_status(name)
        return status is not None and not status.serving

    await until(has_noticed, f"{name} stops serving", pause_seconds=0.05)


async def wait_for_open_timelines(cluster: LocalCluster, count: int) -> None:
    async def are_open() -> bool:
        statuses = await asyncio.gather(*map(cluster.master_status, cluster.names))
        return all(statuses) and sum(status.open_streams for status in statuses) == count

    await until(are_open, f"{count} timelines are open", pause_seconds=0.05)


async def calls_until_exit(program: Program, rejections: float) -> Calls:
    async with overloaded_master(rejections) as (address, calls), program.running(address) as process:
        assert await asyncio.wait_for(process.wait(), 120) == 1, program.language
    return calls


async def check_retries(program: Program) -> None:
    """Every call is retried unchanged, with one deadline, and with a backoff that grows until that deadline."""
    calls = await calls_until_exit(program, rejections=2)
    reads = ["GetPosts", "Timeline"] if program.language == "Python" else ["Timeline"]
    assert [method for method, _ in calls] == ["Login", "Login", "Follow", "CreatePost", *reads], program.language
    for (method, request), attempts in calls.items():
        assert len(attempts) == 3, (program.language, method)
        assert method in reads or getattr(sns_pb2, f"{method}Request").FromString(request).key
        for _, seconds_left in attempts:  # gRPC rounds them up
            assert seconds_left is None if method == "Timeline" else seconds_left < DEADLINE_SECONDS + 0.5

    (attempts,) = (await calls_until_exit(program, rejections=math.inf)).values()
    (began, first_left), (ended, last_left) = attempts[0], attempts[-1]
    assert first_left - last_left == pytest.approx(ended - began, abs=2), program.language
    assert last_left < 3, program.language
    assert 5 < len(attempts) < 40, program.language


async def check_faults(programs: list[Program], cluster: LocalCluster) -> None:
    cluster.start()
    await cluster.ready()
    async with cluster.client() as client:
        ann = client.user("ann")
        async with AsyncExitStack() as stack:
            cluster.kill_host("h3")  # the programs must use it later
            async with hung(cluster, "h2"):  # unlike a killed host, it returns at once on a busy machine
                await rejects_clients(cluster, "h1")
                first = await stack.enter_async_context(side_by_side(programs, cluster.router))
                await asyncio.sleep(OUTAGE_SECONDS)
            await all_have_posted(first)
            cluster.revive_host("h3")
            await cluster.ready()

            async with AsyncExitStack() as later:
                async with partitioned(cluster, "h1"), partitioned(cluster, "h2"):  # no part has a majority
                    await asyncio.gather(*(rejects_clients(cluster, name) for name in cluster.names))
                    running = await later.enter_async_context(side_by_side(programs, cluster.router))
                    await asyncio.sleep(OUTAGE_SECONDS)
                await all_have_posted(running)
            await cluster.ready()

            async with partitioned(cluster, "h1"):
                await rejects_clients(cluster, "h1")
                async with side_by_side(programs, cluster.router) as running:
                    await all_have_posted(running)

            for fault in (killed, partitioned, hung):
                for name in cluster.names:  # whichever has the timelines
                    await cluster.ready()
                    async with fault(cluster, name):
                        await ann.post(text := f"{name} is {fault.__name__}")
                        await all_print_next(first, text)

        await cluster.ready()
        for name in ("ann", "bob"):
            await client.user(name).register("secret")
        ann = client.user("ann", token="secret")
        over_tls = {"SNS_CA": str(cluster.ca), "SNS_TOKEN": "secret"}
        async with side_by_side(programs, cluster.client_routers[0], **over_tls) as running:
            await all_have_posted(running)
            await wait_for_open_timelines(cluster, len(programs))
            await ann.post("bye")
            await wait_for_open_timelines(cluster, 0)
            await asyncio.sleep(1)  # a program that crashes as it leaves would have exited
            assert [process.returncode for process in running.values()] == len(programs) * [None]

        texts = [post.text for post in (await client.author_page("ann", limit=1000)).posts]
        assert [texts.count(f"hello from {program.language}") for program in programs] == len(programs) * [4]


@pytest.mark.cluster
@pytest.mark.programs
@pytest.mark.parametrize(
    "languages", [("Python", "C++"), pytest.param(("JavaScript", "Go"), marks=pytest.mark.downloads)], ids="-".join
)
async def test_the_programs_post_and_print_each_post_once_through_all_faults(
    tmp_path_factory: pytest.TempPathFactory, languages: tuple[str, ...]
) -> None:
    copy = tmp_path_factory.mktemp("examples")
    available = [language for language in languages if language != "Go" or shutil.which("go")]
    programs = await asyncio.gather(*(asyncio.to_thread(build, one, copy / str(n)) for n, one in enumerate(available)))
    with LocalCluster(copy / "cluster", hosts=3, can_be_cut=True, run_slave=FORGIVING) as cluster:
        async with asyncio.TaskGroup() as group:
            group.create_task(check_faults(programs, cluster))
            for program in programs:
                group.create_task(check_retries(program))
    if "Go" in languages and "Go" not in available:
        pytest.skip("it needs Go; the other programs have passed")
