"""The library behaves in a user's program, which has none of the settings of the test process."""

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.client.double import Service

pytestmark = [pytest.mark.real_grpc, pytest.mark.seconds]

# On a busy machine, a call can wait for 5 s. Errors are still logged.
_NO_WARNING_OF_WAITS = 'import logging; logging.getLogger("tinysns.client").setLevel(logging.ERROR)\n'
_CHILDREN = 60
_STARTS_CHILDREN = f"""
import multiprocessing, sys
from tinysns.client import BlockingClient, Limits
with BlockingClient(sys.argv[1:], limits=Limits(deadline_seconds=60, connect_seconds=60)) as client:
    client.login("ada")
    for n in range({_CHILDREN}):
        child = multiprocessing.get_context("fork").Process(target=sum, args=(range(1000),))
        child.start()
        child.join(60)
        print(child.exitcode)
        child.kill()
        client.post("ada", [str(n)])
"""
_ONE_LOOP_FOR_EACH_CLIENT = """
import asyncio, sys
import tinysns.runtime.tasks
from tinysns.client import Client, Limits
tinysns.runtime.tasks.MAX_ADOPTED_SECONDS = 60
async def main():
    async with Client(sys.argv[1:], limits=Limits(deadline_seconds=60, connect_seconds=60)) as client:
        await client.session().login("ada")
        await client.list("ada")
for _ in range(10):
    asyncio.run(main())
"""
_CREATED_BEFORE_THE_FORK = """
import asyncio, multiprocessing, sys
from tinysns.client import Client, Limits
client = Client(sys.argv[1:], limits=Limits(deadline_seconds=60, connect_seconds=60))
ada = client.user("ada")
async def work():
    async with client:
        print((await ada.login()).position, (await client.user("ada").login()).position, flush=True)
for _ in range(2):
    child = multiprocessing.get_context("fork").Process(target=lambda: asyncio.run(work()))
    child.start()
    child.join()
"""
_WORKER = """
import multiprocessing, sys
from tinysns.client import BlockingClient, Limits
def connect():
    return BlockingClient(sys.argv[2:], limits=Limits(deadline_seconds=60, connect_seconds=60)).connect()
def work():
    try:
        print(connect().login("ada").position > 0, flush=True)
    except RuntimeError as e:
        print(e, flush=True)
if __name__ == "__main__":
    method, _, parent = sys.argv[1].partition(" ")
    client = connect() if parent else None
    if parent == "closed":
        client.close()
    child = multiprocessing.get_context(method).Process(target=work)
    child.start()
    child.join()
    sys.exit(child.exitcode)
"""
_GEVENT = """
from gevent import monkey; monkey.patch_all()
import sys
from tinysns.client import BlockingClient
with BlockingClient(sys.argv[1:]):
    pass
"""
_SECOND_LOOP = """
import asyncio, sys
from tinysns.client import Client, Limits
client = asyncio.run(Client(sys.argv[1:], limits=Limits(connect_seconds=60)).connect())
for call in (client.connect(), client.list("ada"), client.user("ada").login(), client.timeline("ada").open()):
    try:
        asyncio.run(call)
    except RuntimeError as e:
        print("another event loop" in str(e))
asyncio.run(client.close())
"""
_THREADS = """
import sys
from concurrent.futures import ThreadPoolExecutor
from tinysns.client import BlockingClient, Limits
client = BlockingClient(sys.argv[1:], limits=Limits(deadline_seconds=60, connect_seconds=60))
with ThreadPoolExecutor(16) as pool:
    print(len(set(pool.map(lambda n: client.connect().user(f"u{n}").login().position, range(64)))))
client.close()
"""
_AFTER_THE_MAIN_THREAD = """
import socket, sys, threading
from tinysns.client import BlockingClient, Limits
host, _, port = sys.argv[1].rpartition(":")
socket.getaddrinfo = lambda *_, **__: [(0, 0, 0, "", (host, 0))]
def work():
    threading.main_thread().join()
    with BlockingClient(f"sns.test:{port}", limits=Limits(deadline_seconds=60, connect_seconds=60)) as client:
        print(client.login("ada").position > 0)
threading.Thread(target=work).start()
"""
_FORKS_AFTER_CLOSE = """
import gc, multiprocessing, sys, threading
import tinysns.runtime.tasks
from tinysns.client import BlockingClient, Limits
tinysns.runtime.tasks.MAX_ADOPTED_SECONDS = 60
def connect():
    return BlockingClient(sys.argv[1:], limits=Limits(deadline_seconds=60, connect_seconds=60)).connect()
def work():
    gc.collect()
    try:
        connect()
    except RuntimeError as e:
        print("after the fork" in str(e), flush=True)
gc.disable()
with connect() as client:
    client.login("ada")
    client.timeline("ada").open()
del client
print([thread.name for thread in threading.enumerate()], flush=True)
child = multiprocessing.get_context("fork").Process(target=work)
child.start()
child.join(60)
child.kill()
"""
_CLIENT_IN_A_BACKGROUND_TASK = """
import asyncio, sys
import tinysns.runtime.tasks
from tinysns.client import Client, Limits
tinysns.runtime.tasks.MAX_ADOPTED_SECONDS = 3600
async def work(has_written):
    async with Client(sys.argv[1:], limits=Limits(deadline_seconds=60, try_seconds=60, connect_seconds=60)) as client:
        await client.user("ada").login()
        has_written.set()
        await asyncio.Event().wait()
async def main():
    has_written = asyncio.Event()
    task = asyncio.create_task(work(has_written))
    await has_written.wait()
asyncio.run(main())
"""
_LOOPS_END_DURING_A_WRITE = """
import asyncio, sys
from tinysns.client import Client, Limits
import grpc
async def work(is_writing):
    async def write_forever(*_):
        is_writing.set()
        await asyncio.Event().wait()
    grpc.aio._call.StreamStreamCall.write = write_forever
    async with Client(sys.argv[1:], limits=Limits(deadline_seconds=60, try_seconds=60, connect_seconds=60)) as client:
        await client.user("ada").login()
async def main():
    is_writing = asyncio.Event()
    task = asyncio.create_task(work(is_writing))
    await is_writing.wait()
for _ in range(8):
    asyncio.run(main())
from tinysns.client._links import stream
print(len(stream._stuck_calls))
"""
_COUNTS_DESCRIPTORS = """
import asyncio, gc, os, sys
from tinysns.client import Client, Limits
async def main():
    before, held = len(os.listdir("/proc/self/fd")), []
    for _ in range(3):
        async with Client(sys.argv[1:], limits=Limits(deadline_seconds=60, connect_seconds=60)) as client:
            await client.user("ada").login()
            held += client, await client.timeline("ada").open()
    async with asyncio.timeout(60):  # gRPC's threads close their own descriptors while they end
        while len(os.listdir("/proc/self/fd")) > before:
            await asyncio.sleep(0.002)
gc.disable()
asyncio.run(main())
"""
_FULL_SOCKET = """
import asyncio, contextlib, os, socket, sys, threading
from tinysns.client import Client, Limits
from tinysns.rpc.channels import open_channel
stopped, sockets = threading.Event(), []
def carry(source, sink):
    while (data := source.recv(1024)) and not stopped.is_set():
        sink.sendall(data)
def relay(listener, address):
    near, far = listener.accept()[0], socket.create_connection(address.split(":"))
    sockets.extend((near, far))
    threading.Thread(target=carry, args=(near, far), daemon=True).start()
    carry(far, near)
def to_master(address):
    listener = socket.create_server(("127.0.0.1", 0))
    listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    threading.Thread(target=relay, args=(listener, address), daemon=True).start()
    return open_channel(f"127.0.0.1:{listener.getsockname()[1]}", [("grpc.keepalive_timeout_ms", 3_600_000)])
def shrink_buffers():  # loopback has larger ones than a new connection to another host
    for descriptor in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError), socket.fromfd(int(descriptor), socket.AF_INET, socket.SOCK_STREAM) as one:
            one.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 8192)
async def write(is_full):
    limits = Limits(deadline_seconds=60, try_seconds=60, connect_seconds=60)
    async with Client(sys.argv[2:], limits=limits, to_master=to_master) as client:
        await client.wait_until_ready()
        ada = client.user("ada")
        await ada.login()
        shrink_buffers()
        stopped.set()
        posts = asyncio.gather(*(ada.post("x" * 10_000) for _ in range(50)), return_exceptions=True)
        await asyncio.sleep(0.3)  # no event shows that the socket is full
        is_full.set()
        if sys.argv[1] == "the loop ends first":
            await posts
    await posts
async def main():
    is_full = asyncio.Event()
    writing = asyncio.create_task(write(is_full))
    await (is_full.wait() if sys.argv[1] == "the loop ends first" else writing)
asyncio.run(main())
print("ended")
"""
_CLOSES_AT_THE_END = """
import sys
from tinysns.client import BlockingClient, Limits
def posts():
    with BlockingClient(sys.argv[1:], limits=Limits(deadline_seconds=60, connect_seconds=60)) as client:
        client.login("ada")
        try:
            yield
        finally:
            try:
                client.post("ada", "bye")
            except RuntimeError as e:
                print(e)
feed = posts()
next(feed)
"""
_SIGNAL_AT_EACH_STEP = """
import itertools, sys
from tinysns.client import BlockingClient, Definite, Limits
def press_ctrl_c():
    raise KeyboardInterrupt
def trace(*_):
    if next(steps) == chosen:
        handler()
    return trace
limits = Limits(deadline_seconds=60, connect_seconds=60, notice_seconds=0)
for chosen in itertools.count():
    with BlockingClient(sys.argv[2:], limits=limits, on_wait=lambda _: None) as client:
        steps, handler = itertools.count(), client.close if sys.argv[1] == "close" else press_ctrl_c
        try:
            sys.settrace(trace)
            client.wait_until_ready()
            sys.settrace(None)
        except (KeyboardInterrupt, RuntimeError, Definite):
            sys.settrace(None)
    if next(steps) <= chosen:
        break
print(chosen > 20)
"""
_HANDLER_OUTLASTS_A_WAIT = """
import signal, time
from tinysns.client._flag import Flag
signal.signal(signal.SIGALRM, lambda *_: time.sleep(0.3))
signal.setitimer(signal.ITIMER_REAL, 0.1)
print(Flag().wait(0.3))
"""
_EXITS_IN_A_NOTICE = """
import sys
from tinysns.client import BlockingClient, Limits
limits = Limits(deadline_seconds=60, connect_seconds=60, notice_seconds=0)
with BlockingClient(sys.argv[1:], limits=limits, on_wait=lambda _: sys.exit("no service")) as client:
    print(client.login("ada").position > 0)
"""


@pytest.fixture
def routers() -> Iterator[list[str]]:
    service = Service()
    yield service.cluster.router_addresses
    service.stop()


def run(program: str, *arguments: str, **variables: str) -> tuple[int, str, str]:
    """Return exit status, output and standard error of a program."""
    program = _NO_WARNING_OF_WAITS + program
    command = (sys.executable, "-W", "ignore:This process:DeprecationWarning", "-c", program, *arguments)
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, timeout=300)
    return done.returncode, done.stdout, done.stderr


def test_children_of_a_program_with_an_open_client_do_not_crash(routers: list[str]) -> None:
    assert run(_STARTS_CHILDREN, *routers) == (0, "0\n" * _CHILDREN, "")


def test_a_program_that_imports_grpc_first_protects_its_children_with_the_variable(routers: list[str]) -> None:
    done = run(f"import grpc{_STARTS_CHILDREN}", *routers, GRPC_ENABLE_FORK_SUPPORT="0")
    assert done == (0, "0\n" * _CHILDREN, "")


def test_children_do_not_share_the_sessions_of_a_client_or_user_from_before_the_fork(routers: list[str]) -> None:
    status, positions, errors = run(_CREATED_BEFORE_THE_FORK, *routers)
    assert (status, len(set(positions.split()))) == (0, 4), errors


def test_a_program_keeps_its_own_choice_of_fork_support() -> None:
    program = "import os, tinysns.client; print(os.environ['GRPC_ENABLE_FORK_SUPPORT'])"
    assert run(program, GRPC_ENABLE_FORK_SUPPORT="1") == (0, "1\n", "")


def test_clients_work_in_event_loops_in_sequence_and_nothing_is_logged(routers: list[str]) -> None:
    assert run(_ONE_LOOP_FOR_EACH_CLIENT, *routers) == (0, "", "")


def test_a_child_that_is_forked_after_close_does_not_hang(routers: list[str]) -> None:
    assert run(_FORKS_AFTER_CLOSE, *routers) == (0, "['MainThread', 'tinysns clients']\nTrue\n", "")


def test_close_does_not_wait_for_the_tasks_that_the_end_of_the_loop_holds(routers: list[str]) -> None:
    status, _, errors = run(_CLIENT_IN_A_BACKGROUND_TASK, *routers)
    assert status == 0, errors


def test_loops_that_end_during_a_write_keep_only_one_call(routers: list[str]) -> None:
    status, output, errors = run(_LOOPS_END_DURING_A_WRITE, *routers)
    assert (status, output) == (0, "1\n"), errors


def test_closed_clients_keep_no_descriptors(routers: list[str]) -> None:
    assert run(_COUNTS_DESCRIPTORS, *routers) == (0, "", "")


@pytest.mark.parametrize("order", ["the client closes first", "the loop ends first"])
def test_neither_close_nor_the_end_of_the_loop_waits_for_a_master_that_has_stopped_reading(
    routers: list[str], order: str
) -> None:
    status, output, errors = run(_FULL_SOCKET, order, *routers)
    assert (status, output) == (0, "ended\n"), errors


@pytest.mark.parametrize(
    ("case", "output"),
    [("fork", "True"), ("spawn open", "True"), ("fork open", "after the fork"), ("fork closed", "after the fork")],
)
def test_a_client_in_a_child_works_or_names_the_remedy(
    routers: list[str], tmp_path: Path, case: str, output: str
) -> None:
    (program := tmp_path / "worker.py").write_text(_WORKER)
    done = subprocess.run((sys.executable, program, case, *routers), capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    assert output in done.stdout


def test_a_generator_that_holds_a_client_does_not_keep_its_program_from_ending(routers: list[str]) -> None:
    status, output, errors = run(_CLOSES_AT_THE_END, *routers)
    assert (status, "Python is shutting down" in output, errors) == (0, True, "")


@pytest.mark.parametrize("handler", ["Ctrl-C", "close"])
def test_a_signal_at_any_step_of_a_blocking_call_causes_no_hang(routers: list[str], handler: str) -> None:
    status, output, errors = run(_SIGNAL_AT_EACH_STEP, handler, *routers)
    assert (status, output) == (0, "True\n"), errors


def test_the_wait_of_close_ends_although_a_signal_handler_outlasts_its_limit() -> None:
    assert run(_HANDLER_OUTLASTS_A_WAIT) == (0, "False\n", "")


def test_an_exit_in_on_wait_is_logged_and_the_program_continues(routers: list[str]) -> None:
    status, output, errors = run(_EXITS_IN_A_NOTICE, *routers)
    assert (status, output, "SystemExit: no service" in errors) == (0, "True\n", True)


def test_gevent_is_refused_with_a_remedy(routers: list[str]) -> None:
    status, _, errors = run(_GEVENT, *routers)
    assert status == 1
    assert "--threads" in errors.splitlines()[-1]


def test_a_client_refuses_a_second_event_loop(routers: list[str]) -> None:
    status, output, errors = run(_SECOND_LOOP, *routers)
    assert (status, output) == (0, "True\n" * 4), errors


def test_threads_share_a_client_from_its_first_connection(routers: list[str]) -> None:
    assert run(_THREADS, *routers) == (0, "64\n", "")


def test_a_thread_connects_by_host_name_after_the_main_thread_has_ended(routers: list[str]) -> None:
    assert run(_AFTER_THE_MAIN_THREAD, *routers) == (0, "True\n", "")


def test_tests_pass_no_setting_of_our_commands_to_the_programs_that_they_start() -> None:
    import chaos  # noqa: F401
    import tinysns.cli.__main__  # noqa: F401

    assert {"GRPC_VERBOSITY", "GRPC_ENABLE_FORK_SUPPORT", "PYTHONUNBUFFERED"} & set(os.environ) == set()
