"""Random messages to every method of every port do no harm."""

import asyncio
import contextlib
import os
from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path

import grpc
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.integration.checks import digests_agree
from tests.integration.messages import MESSAGES
from tests.integration.methods import METHODS, answers, certified
from tinysns.local.local_cluster import LocalCluster
from tinysns.rpc.channels import open_channel

pytestmark = pytest.mark.cluster

LISTEN_SECONDS = 0.5  # to streams that stay open
MAX_MIB = 64  # by which a process may grow
EXAMPLES = 40 * int(os.environ.get("FUZZ", "1"))  # for a long search, set FUZZ=60 and pass --timeout=0
CLUSTER = {"hosts": 2}


def resident_mib(pid: int) -> int:
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") >> 20


async def unexpected_error(channel: grpc.aio.Channel, method: str, messages: Sequence[bytes]) -> str:
    """Return the error that a handler did not expect. Empty if it answered, refused, or still runs."""
    call = channel.stream_stream(method)(timeout=LISTEN_SECONDS)
    try:
        with contextlib.suppress(Exception):  # of many kinds, if the call has ended already; `read` tells how
            for message in messages:
                await call.write(message)
            await call.done_writing()
        while await call.read() is not grpc.aio.EOF:
            pass
    except grpc.aio.AioRpcError as e:
        details = e.details() or ""
        if e.code() is grpc.StatusCode.UNKNOWN:
            return f"{method}: {details}"
    return ""


async def methods_to_try(port: Callable[[], grpc.aio.Channel]) -> list[str]:
    """Return the methods of this port, and one that it does not serve: no handler reads the messages of those."""
    served = await answers(port())
    return [*served, next(method for method in METHODS if method not in served)]


@pytest.mark.hypothesis  # the plugin marks only tests that are themselves decorated with `given`
def test_random_messages_cause_no_crash_and_no_memory_growth(service: LocalCluster) -> None:
    """They come from clients, and from a caller with a master's certificate."""
    with asyncio.Runner() as runner:
        processes = ("router", *service.names)
        before = {
            pid: resident_mib(pid) for pid in (*map(service.pid, processes), *map(service.master_pid, service.names))
        }

        ports = [partial(open_channel, a) for a in (service.router, service.masters["h1"], service.slaves["h1"])]
        ports.append(partial(certified(service, "h2.master", "router"), service.hosts["h1"].inner_router))
        ports.append(partial(certified(service, "h2.master", "master"), service.hosts["h1"].inner_master))
        methods = {port: runner.run(methods_to_try(port)) for port in ports}

        @settings(max_examples=EXAMPLES, deadline=None)
        @given(messages=st.lists(MESSAGES, min_size=1, max_size=3))
        def send_to_all(messages: list[bytes]) -> None:
            async def send() -> set[str]:
                async with AsyncExitStack() as stack:
                    channels = {port: await stack.enter_async_context(port()) for port in ports}
                    calls = (
                        unexpected_error(channels[port], method, messages) for port in ports for method in methods[port]
                    )
                    return set(await asyncio.gather(*calls))

            assert runner.run(send()) == {""}

        async def is_as_before() -> None:
            await service.ready()
            async with service.client() as client:
                await client.session().login("eve")
            await digests_agree(service)

        send_to_all()
        runner.run(is_as_before())
    assert before.keys() >= {service.master_pid(name) for name in service.names}, "a master has ended"
    assert {pid: mib for pid, was in before.items() if (mib := resident_mib(pid)) > was + MAX_MIB} == {}
