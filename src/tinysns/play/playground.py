"""Start the cluster of `sns play`, print the commands to try, and clean up at the end."""

import asyncio
import os
import shlex
import shutil
import signal
import socket
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import uvloop

from tinysns.local import published
from tinysns.local.local_cluster import LocalCluster
from tinysns.local.local_settings import LocalHost
from tinysns.local.ports import hold_block_of, skip_some_ports
from tinysns.play import kept_ports, registration
from tinysns.play.live import LEADER_PID, Live, page_client
from tinysns.play.users import FOLLOWER, WRITER
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import MasterSettings, load
from tinysns.runtime.tasks import Tasks

HOSTS = 4
CONTAINER_PAGE_PORT = published.PORTS[0] - 1  # so that a container publishes one range
_ENDINGS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
_USUAL_PORTS = (3010, 3011)  # of a deployed router and master
_NEEDED_DISK_MB, _MEMORY_MB_OF_A_HOST = 100, 100  # a host has 2 MB on disk at first, and 60 MB in memory


@dataclass(frozen=True, slots=True)
class Setup:
    """The options of `sns play` for the cluster. None: as in the folder `keep`, else the default."""

    hosts: int | None
    readers: int | None
    dialect: str
    keep: Path | None
    in_container: bool = False


def run(setup: Setup, port: int | None, program: str, found_by_sns: bool) -> None:
    """Return after Ctrl-C, SIGTERM or the end of the terminal. Raises CannotStart, TimeoutError, SnsError, OSError.

    `port`: of the page; 0: any, None: there is no page. `program`: how the user runs `sns`.
    `found_by_sns`: whether plain `sns` finds this cluster, unless another playground runs.
    """
    endings = [number for number in _ENDINGS if signal.getsignal(number) is not signal.SIG_IGN]  # such as by nohup
    for number in endings:
        signal.signal(number, signal.default_int_handler)
    if setup.in_container:
        _check_published_ports()
        listener = None if port is None else listen(port or CONTAINER_PAGE_PORT, published.ALL_ADDRESSES)
    else:
        listener = None if port is None else listen(port)
    with _cluster(setup) as cluster:
        print(f"Starting {_hosts(cluster)} ...", flush=True)
        settings = cluster.folder / "h1/client.toml"
        link = registration.register(settings)
        if link is not None:
            cluster.delete_at_end(link)
        cluster.start()
        sns = program if link and found_by_sns else f"{_only(settings)} {program}"
        with suppress(asyncio.CancelledError):
            uvloop.run(_serve(cluster, listener, endings, partial(_print_instructions, cluster, setup, sns)))
        print("\nStopping ...", flush=True)


def _only(settings: Path) -> str:
    """Variables with which `sns` uses these settings, whatever the terminal has set."""
    unset = "".join(f"{name}= " for name in ("SNS_ROUTERS", "SNS_CA") if os.environ.get(name))
    return f"{unset}SNS_CONFIG={shlex.quote(str(settings))}"


def listen(port: int, address: str = "127.0.0.1") -> socket.socket:
    """Listen on this port. Raise CannotStart."""
    try:
        return socket.create_server((address, port))
    except OSError as e:
        raise CannotStart(f"cannot use port {port}: {os.strerror(e.errno or 0)}; name another one with --port") from e


def _check_published_ports() -> None:
    """Raise CannotStart if one is in use. The container publishes no others."""
    for port in published.PORTS:
        try:
            socket.create_server((published.ALL_ADDRESSES, port)).close()
        except OSError as e:
            remedy = "end the program that uses it, or leave out --in-container"
            raise CannotStart(f"cannot use port {port}: {os.strerror(e.errno or 0)}; {remedy}") from e


@contextmanager
def _claim(ports: tuple[int, int]) -> Iterator[tuple[int, int] | None]:
    """Provide these ports if both are free, else None. No other playground takes them, even while h1 is off."""
    with ExitStack() as stack:
        claimed: tuple[int, int] | None = ports
        try:
            stack.enter_context(socket.socket(socket.AF_UNIX)).bind(f"\0tinysns-playground-{ports[0]}")
            for port in ports:
                socket.create_server(("127.0.0.1", port)).close()
        except OSError:
            stack.close()
            claimed = None
        yield claimed


@contextmanager
def _cluster(setup: Setup) -> Iterator[LocalCluster]:
    """Provide the cluster. Its folder is deleted at the end, unless the user has named one."""
    keep = setup.keep
    folder = keep or Path(tempfile.mkdtemp(prefix="tinysns-play-"))
    with ExitStack() as stack:
        try:
            hosts, readers = _size(setup, folder)
            _check_resources(folder, hosts + readers)
            _check_unused(folder, hosts + readers)
            kept = kept_ports.load(folder) if _holds_cluster(folder) else None
            taken_port = stack.enter_context(_reclaim(kept)) if kept else None
            earlier = None if taken_port else kept
            if not earlier:  # another cluster has another CA, and gRPC prints each failed handshake of its clients
                skip_some_ports()
            cluster = LocalCluster(
                folder,
                hosts,
                readers=readers,
                first_ports=None if earlier else stack.enter_context(_claim(_USUAL_PORTS)),
                earlier=earlier,
                published=setup.in_container,
                settings={kind: {"dialect": setup.dialect} for kind in ("master", "router")},
                can_be_cut=True,
            )
        except BaseException:
            if keep is None:
                shutil.rmtree(folder, ignore_errors=True)
            raise
        with cluster:
            if keep is None:
                cluster.delete_at_end(folder)
            else:
                kept_ports.save(folder, cluster.hosts)
            if taken_port:
                print(f"Port {taken_port} is in use, so the cluster gets new ports; restart your programs.", flush=True)
            yield cluster


@contextmanager
def _reclaim(hosts: Mapping[str, LocalHost]) -> Iterator[int | None]:
    """Keep other playgrounds from the ports of these hosts, even while a host is off, or provide one that is taken."""
    if taken_port := kept_ports.first_taken(hosts):
        yield taken_port
        return
    router, master, peers = map(kept_ports.port_of, (hosts["h1"].router, hosts["h1"].master, hosts["h1"].peers))
    with _claim((router, master)) as claimed, hold_block_of(peers):
        yield None if claimed else router


def _holds_cluster(folder: Path) -> bool:
    return (folder / "h1/data/cluster.json").exists()


def _size(setup: Setup, folder: Path) -> tuple[int, int]:
    """Return the numbers of voters and readers. Raise CannotStart if the folder holds a cluster with others."""
    if not _holds_cluster(folder):
        return setup.hosts or HOSTS, setup.readers or 0
    votes = [member.votes for member in load(folder / "h1/master.toml", MasterSettings).members]
    hosts, readers = votes.count(True), votes.count(False)
    if setup.hosts not in (None, hosts) or setup.readers not in (None, readers):
        raise CannotStart(
            f"{folder} holds a cluster with --hosts {hosts} --readers {readers}; use these, or another folder"
        )
    return hosts, readers


def _check_unused(folder: Path, hosts: int) -> None:
    """Raise CannotStart if a new cluster would write to a file of the user. Other files can stay in the folder."""
    if (folder / "h1/data").is_dir():
        return
    names = ["pki/ca.key", "pki/ca.pem", "router.toml", "router.log", "network.log", LEADER_PID, kept_ports.FILE]
    names += (f"h{n}{ending}" for n in range(1, hosts + 1) for ending in ("", ".log"))
    if taken := next((name for name in names if os.path.lexists(folder / name)), None):
        raise CannotStart(f"the playground would overwrite {folder / taken}; name another folder with --keep")


def _check_resources(folder: Path, hosts: int) -> None:
    """Raise CannotStart if disk space or memory is low. The servers would start and never be ready."""
    disk = next(path for path in (folder.absolute(), *folder.absolute().parents) if path.exists())
    free_mb = shutil.disk_usage(disk).free >> 20
    if free_mb < _NEEDED_DISK_MB:
        raise CannotStart(
            f"only {free_mb} MB are free in {folder}, and {_NEEDED_DISK_MB} are needed; name another folder with --keep"
        )
    memory = dict(line.split(":") for line in Path("/proc/meminfo").read_text().splitlines())
    free_mb, needed_mb = int(memory["MemAvailable"].split()[0]) >> 10, hosts * _MEMORY_MB_OF_A_HOST
    if free_mb < needed_mb:
        raise CannotStart(f"only {free_mb} MB of memory are free, and {needed_mb} are needed; end other programs")


async def _serve(
    cluster: LocalCluster,
    listener: socket.socket | None,
    endings: list[signal.Signals],
    on_ready: Callable[[str], None],
) -> None:
    """Run the playground until one of the signals in `endings` arrives. `on_ready` gets the address of the page."""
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
    async with page_client(cluster) as client:
        live = Live(cluster, client, tasks)
        try:
            await live.begin()
            address = ""
            if listener is not None:
                from tinysns.play.web import PlaygroundPage

                page = PlaygroundPage(live, listener)
                address = page.address
                tasks.start("page", page.serve())
            on_ready(address)
            await cluster.watch_network()
        finally:
            await tasks.stop()
            live.observer.resume_all()
            if failures:
                raise failures[0]


def _hosts(cluster: LocalCluster) -> str:
    """Return "1 host", or "5 hosts (3 voters, 2 readers)"."""

    def count(names: list[str], word: str) -> str:
        return f"{len(names)} {word}{'' if len(names) == 1 else 's'}"

    parts = f" ({count(cluster.voters, 'voter')}, {count(cluster.readers, 'reader')})" if cluster.readers else ""
    return count(cluster.names, "host") + parts


def _print_instructions(cluster: LocalCluster, setup: Setup, sns: str, page: str) -> None:
    kill = f"kill -9 $(cat {shlex.quote(str(cluster.folder / LEADER_PID))})"
    cut = f"\n  touch {shlex.quote(str(cluster.cuts.file(['h1'])))}\n      cuts h1 off, until you delete that file"
    running, them = ("is running", "it") if len(cluster.names) == 1 else ("are running", "them")
    watch = f" Watch {them}, and make {them} fail, on this page:\n\n  {page}" if page else ""
    moved = ""
    if not cluster.router.endswith(f":{_USUAL_PORTS[0]}"):
        moved = f"Port {_USUAL_PORTS[0]} or {_USUAL_PORTS[1]} was in use, so the playground has other ports. "
    terminals = "Or type these in other terminals:"
    tls = f"\n  TLS, for tokens              {cluster.client_routers[0]} with the CA {cluster.ca}"
    if setup.in_container:
        tls = ""  # its ports are not published
        routers = f"Outside the container, `sns` and `Client()` need this:\n\n  SNS_ROUTERS={','.join(cluster.routers)}"
        terminals = f"{routers}\n\nInside the container, type these in other terminals:"
    text = f"""
{_hosts(cluster)} {running}.{watch}

{moved}Connect your own programs:

  Python and other languages   {cluster.router}   the router
  course clients               {cluster.router}   dialect {setup.dialect}
  grpcurl -plaintext           {cluster.masters["h1"]}   the master of h1{tls}

{terminals}

  {sns} timeline {FOLLOWER} --follow
      shows what {WRITER} posts
  {sns} post {WRITER} "still here?"{cut if len(cluster.names) > 1 else ""}
  {kill}
      kills the leader, as often as you like

Ctrl-C ends everything."""
    print(text, flush=True)
