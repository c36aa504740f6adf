"""Start the cluster of `sns play`, print the commands to try, and clean up at the end."""

import asyncio
import os
import shlex
import shutil
import signal
import socket
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import uvloop

from tinysns.local.local_cluster import LocalCluster
from tinysns.play import registration
from tinysns.play.live import LEADER_PID, Live
from tinysns.play.users import READER, WRITER
from tinysns.runtime.process import CannotStart
from tinysns.runtime.tasks import Tasks

HOSTS = 4
_ENDINGS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
_NEEDED_DISK_MB, _NEEDED_MEMORY_MB = 100, 400  # four hosts have 9 MB on disk at first, and 240 MB in memory


def run(hosts: int | None, keep: Path | None, port: int | None, program: str, found_by_sns: bool) -> None:
    """Return after Ctrl-C, SIGTERM or the end of the terminal. Raises CannotStart, TimeoutError, SnsError, OSError.

    `port`: of the page; 0: any, None: there is no page. `program`: how the user runs `sns`.
    `found_by_sns`: unless another playground runs; false where settings name another cluster.
    """
    endings = [number for number in _ENDINGS if signal.getsignal(number) is not signal.SIG_IGN]  # such as by nohup
    for number in endings:
        signal.signal(number, signal.default_int_handler)
    listener = None if port is None else listen(port)
    with _cluster(hosts, keep) as cluster:
        print(f"Starting {len(cluster.names)} hosts ...", flush=True)
        settings = cluster.folder / "h1/client.toml"
        link = registration.register(settings)
        if link is not None:
            cluster.delete_at_end(link)
        cluster.start()
        sns = program if link and found_by_sns else f"{_only(settings)} {program}"
        with suppress(asyncio.CancelledError):
            uvloop.run(_serve(cluster, listener, sns, endings))
        print("\nStopping ...", flush=True)


def _only(settings: Path) -> str:
    """Variables with which `sns` uses these settings, whatever the terminal has set."""
    unset = "".join(f"{name}= " for name in ("SNS_ROUTERS", "SNS_CA") if os.environ.get(name))
    return f"{unset}SNS_CONFIG={shlex.quote(str(settings))}"


def listen(port: int) -> socket.socket:
    """Listen on this port of 127.0.0.1. Raise CannotStart."""
    try:
        return socket.create_server(("127.0.0.1", port))
    except OSError as e:
        raise CannotStart(f"cannot use port {port}: {os.strerror(e.errno or 0)}; name another one with --port") from e


@contextmanager
def _cluster(hosts: int | None, keep: Path | None) -> Iterator[LocalCluster]:
    """Provide the cluster. Its folder is deleted at the end, unless the user has named one."""
    folder = keep or Path(tempfile.mkdtemp(prefix="tinysns-play-"))
    try:
        _check_room(folder)
        cluster = LocalCluster(folder, hosts or len([*folder.glob("h*/data/cluster.json")]) or HOSTS)
    except BaseException:
        if keep is None:
            shutil.rmtree(folder, ignore_errors=True)
        raise
    with cluster:
        if keep is None:
            cluster.delete_at_end(folder)
        yield cluster


def _check_room(folder: Path) -> None:
    """Raise CannotStart if disk space or memory is low. The servers would start and never be ready."""
    disk = next(path for path in (folder.absolute(), *folder.absolute().parents) if path.exists())
    free_mb = shutil.disk_usage(disk).free >> 20
    if free_mb < _NEEDED_DISK_MB:
        raise CannotStart(
            f"only {free_mb} MB are free in {folder}, and {_NEEDED_DISK_MB} are needed; name another folder with --keep"
        )
    memory = dict(line.split(":") for line in Path("/proc/meminfo").read_text().splitlines())
    free_mb = int(memory["MemAvailable"].split()[0]) >> 10
    if free_mb < _NEEDED_MEMORY_MB:
        raise CannotStart(
            f"only {free_mb} MB of memory are free, and {_NEEDED_MEMORY_MB} are needed; end other programs"
        )


async def _serve(
    cluster: LocalCluster, listener: socket.socket | None, sns: str, endings: list[signal.Signals]
) -> None:
    """Run the playground until one of the signals in `endings` arrives."""
    this, loop = asyncio.current_task(), asyncio.get_running_loop()
    assert this is not None
    for number in endings:
        loop.add_signal_handler(number, this.cancel)
    failures: list[BaseException] = []

    def on_crash(error: BaseException) -> None:
        failures.append(error)
        this.cancel()

    tasks = Tasks(on_crash)
    await cluster.ready()
    async with cluster.client() as client:
        try:
            live = Live(cluster, client, tasks)
            await live.begin()
            address = ""
            if listener is not None:
                from tinysns.play.web import PlaygroundPage

                page = PlaygroundPage(live, listener)
                address = page.address
                tasks.start("page", page.serve())
            _print_what_to_type(cluster, sns, address)
            await asyncio.Event().wait()
        finally:
            await tasks.stop()
            if failures:
                raise failures[0]


def _print_what_to_type(cluster: LocalCluster, sns: str, page: str) -> None:
    kill = f"kill -9 $(cat {shlex.quote(str(cluster.folder / LEADER_PID))})"
    watch = f"Watch and kill them on this page:\n\n  {page}\n\nOr type" if page else "Type"
    text = f"""
{len(cluster.names)} hosts are running. {watch} these in other terminals:

  {sns} timeline {READER} --follow
      shows what {WRITER} posts
  {sns} post {WRITER} "still here?"
  {kill}
      kills the leader, as often as you like

Ctrl-C ends everything."""
    print(text, flush=True)
