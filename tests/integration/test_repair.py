"""G7: bits flip in the files of real masters. No client sees that, and the masters repair themselves."""

import asyncio
import itertools
import json
import os
import random
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import grpc
import pytest

from tests import waiting
from tests.direct import plain_channel, urlopen
from tests.integration.checks import compared_again, digests_agree, status_of
from tests.integration.trusting_master import TRUSTING_MASTER
from tinysns.cli import why
from tinysns.domain import events
from tinysns.domain.problems import Code
from tinysns.local.local_cluster import LocalCluster
from tinysns.master.member_data import UNREADABLE_STATE
from tinysns.master.repair import MAX_RECENT_REPAIRS
from tinysns.operators import status
from tinysns.operators.evidence import overview_of
from tinysns.rpc.tls import MASTER, opener
from tinysns.runtime.settings import MasterSettings, load
from tinysns.storage.checksums import PAGE_BYTES
from tinysns.storage.layout import database_files, database_in_force
from tinysns.wire.v1 import master_pb2, master_pb2_grpc, sns_pb2, sns_pb2_grpc

pytestmark = [pytest.mark.cluster, pytest.mark.usefixtures("as_deployed")]

TEXTS = [f"post {number:03}".ljust(200, "x") for number in range(300)]
WRITER_CACHE_BYTES = 16 << 20


def database_of(service: LocalCluster, host: str) -> Path:
    return database_in_force(service.folder / host / "data/state")


def flip(file: Path, offset: int, bit: int = 0) -> None:
    with file.open("r+b") as opened:
        os.pwrite(opened.fileno(), bytes([os.pread(opened.fileno(), 1, offset)[0] ^ 1 << bit]), offset)


def flip_a_digit(file: Path, offset: int) -> None:
    flip(file, offset + len("post "))


def zero_the_page(file: Path, offset: int) -> None:
    """Such a page has a valid checksum."""
    with file.open("r+b") as opened:
        os.pwrite(opened.fileno(), bytes(PAGE_BYTES), offset - offset % PAGE_BYTES)


async def corrupt(service: LocalCluster, host: str, damage: Callable[[Path, int], None] = flip_a_digit) -> None:
    """Damage the page with the post 150, which no write changes any more."""
    file = database_of(service, host)
    await waiting.until(lambda: b"post 299" in file.read_bytes() and not Path(f"{file}-wal").stat().st_size)
    for found in re.finditer(b"post 150", file.read_bytes()):
        damage(file, found.start())


async def start_with_posts(make_service: Callable[..., LocalCluster], hosts: int, **options: object) -> LocalCluster:
    service = make_service(hosts, **options)
    service.start()
    await service.ready()
    async with service.client() as client:
        ann, bob = client.user("ann"), client.user("bob")
        await ann.login(), await bob.login(), await bob.follow("ann"), await ann.post(TEXTS)
    await digests_agree(service)
    return service


async def read_a_page(channel: grpc.aio.Channel) -> None:
    await sns_pb2_grpc.SnsStub(channel).GetPosts(sns_pb2.PostsRequest(author="ann", limit=1000), timeout=60)


async def read_a_snapshot(channel: grpc.aio.Channel) -> None:
    stub = master_pb2_grpc.MasterStub(channel)
    cluster_id = (await stub.GetStatus(master_pb2.StatusRequest(), timeout=60)).cluster_id
    assert not any([chunk.data async for chunk in stub.FetchState(master_pb2.FetchStateRequest(cluster_id=cluster_id))])


async def corrupt_and_read(service: LocalCluster, host: str, damage=flip_a_digit, read=read_a_page) -> None:
    await corrupt(service, host, damage)
    async with service.client() as client:
        await client.user("bob").unfollow("ann"), await client.user("bob").follow("ann")  # empties SQLite's caches
    settings = load(service.folder / host / "master.toml", MasterSettings)
    as_peer = opener(settings.tls, MASTER)(settings.me.inner or settings.me.address)
    async with as_peer if read is read_a_snapshot else plain_channel(service.masters[host]) as channel:
        with pytest.raises(grpc.aio.AioRpcError) as failure:
            await read(channel)
    assert failure.value.code() == grpc.StatusCode.UNAVAILABLE  # so that stubs retry on another master


async def repaired(service: LocalCluster, host: str, count: int = 1) -> None:
    async def is_back() -> bool:
        found = await service.master_status(host)
        return found is not None and found.serving and found.recent_repairs == count

    await waiting.until(is_back, f"{host} serves after {count} repairs", 120, pause_seconds=0.1)


async def explanation(service: LocalCluster, host: str, code: Code) -> dict[str, str]:
    async def explained() -> dict[str, str]:
        lines = dict(why.lines(await asyncio.to_thread(why.look, service.folder / host)))
        return lines if lines["code"] == code else {}

    return await waiting.until(explained, f"`sns why` finds {code}", 120, pause_seconds=0.2)


async def sns(service: LocalCluster, host: str, *words: object) -> "subprocess.CompletedProcess[str]":
    command = sys.executable, "-m", "tinysns.cli", *map(str, words)
    environment = os.environ | {"SNS_CONFIG": str(service.folder / host / "client.toml")}
    return await asyncio.to_thread(subprocess.run, command, env=environment, capture_output=True, text=True)


async def metrics_of(service: LocalCluster, host: str, process: str = "master") -> str:
    """Return them without the label that they all have."""
    url = f"http://{service.hosts[host].metrics[process]}/metrics"
    with await asyncio.to_thread(urlopen, url) as response:
        return re.sub(r'\{tinysns_cluster="[^"]*"\}', "", response.read().decode())


def take_alarms(service: LocalCluster) -> set[str]:
    """Return the hosts that have found their data corrupt. No comparison may have found a difference."""
    logs = [service.folder / f"{host}.log" for host in service.names]
    found = [events.read(line)[1] for log in logs for line in log.read_text(errors="replace").splitlines()]
    assert [event for event in found if isinstance(event, events.DataDiffers)] == []
    for log in logs:
        log.write_text("")
    return {event.host for event in found if isinstance(event, events.DataCorrupt)}


@pytest.mark.tier("main")
async def test_a_read_gets_no_corrupt_page_and_its_master_repairs_itself_until_that_keeps_happening(make_service):
    service = await start_with_posts(make_service, 3, run_master=TRUSTING_MASTER)
    cases = (flip_a_digit, read_a_page), (zero_the_page, read_a_page), (flip_a_digit, read_a_snapshot)
    assert len(cases) == MAX_RECENT_REPAIRS
    for count, (damage, read) in enumerate(cases, start=1):
        await corrupt_and_read(service, "h2", damage, read)
        await repaired(service, "h2", count)
    async with service.client() as client:
        assert [post.text for post in await client.history("bob", only=[service.client_masters["h2"]])] == TEXTS
    assert b"post 050x" in (kept := (service.folder / "h2/data/state/corrupt/sns.db").read_bytes())
    assert b"post 150x" not in kept

    await corrupt_and_read(service, "h2")
    lines = await explanation(service, "h2", Code.DATA_DAMAGED)
    assert "after 3 repairs" in lines["cause"]
    assert "replace_host=h2" in lines["next"].partition("dmesg")[2]
    assert take_alarms(service) == {"h2"}


async def test_the_scan_finds_a_cold_page_and_its_repair_is_reported_until_cleared(make_service):
    service = await start_with_posts(make_service, 3, readers=1, metrics=True)
    victims = await service.leader(), "h4"
    for host in victims:
        await corrupt(service, host)
    for host in victims:
        await repaired(service, host)
    await service.ready()
    await waiting.until(lambda: _is_healthy(service), pause_seconds=0.2)
    table, as_json = await sns(service, "h4", "status"), await sns(service, "h4", "status", "--json")
    assert re.search(r"h4 has repaired its database .*\swrong\s+checksum.* check", table.stdout, re.DOTALL)
    assert [m["name"] for m in json.loads(as_json.stdout)["masters"] if m["repair_cause"]] == [*victims]
    assert "tinysns_master_recent_repairs 1.0" in await metrics_of(service, "h4")

    note = (await explanation(service, "h4", Code.HEALTHY))["note"]
    assert "dmesg" in note
    shutil.rmtree(re.search(r"`sudo rm -r (\S+)`", note)[1])
    await repaired(service, "h4", 0)
    await digests_agree(service)
    assert take_alarms(service) == {*victims}


async def _is_healthy(service: LocalCluster) -> bool:
    return not (await status.cluster_status(service.routers)).problems()


async def _shows_a_leader(service: LocalCluster) -> bool:
    found = await status.cluster_status(service.routers)
    return overview_of(found).leader == "h3" and not any("cannot start" in one for one in found.problems())


async def test_a_corrupt_master_keeps_its_file_and_its_vote_until_a_valid_snapshot_arrives(make_service):
    service = await start_with_posts(make_service, 3, run_master=TRUSTING_MASTER, metrics=True)
    mark = database_of(service, "h3").with_name("sns.db-differs")  # a master in a dispute serves, but is no source
    mark.write_text(json.dumps({"event": "data_differs", "table": "posts", "sides": [{1: "h1"}, {3: "h3"}]}))
    service.kill_master("h3")
    await service.ready()
    service.kill_host("h1")
    file = database_of(service, "h2")
    await corrupt_and_read(service, "h2")
    for _ in range(2):
        assert "the data of h3 differs" in (await explanation(service, "h2", Code.SNAPSHOTS_REJECTED))["cause"]
        assert "tinysns_master_recent_repairs 1.0" in await metrics_of(service, "h2")
        async with service.client() as client:
            await client.user("ann").post("h2 has acknowledged this")
        await waiting.until(lambda: _shows_a_leader(service), "the status counts the vote of h2", pause_seconds=0.2)
        assert database_of(service, "h2") == file
        service.kill_host("h2")
        service.revive_host("h2")
    service.revive_host("h1")
    await repaired(service, "h2")
    await digests_agree(service)
    (service.folder / "h3.log").write_text("")
    assert take_alarms(service) == {"h2"}


async def test_the_only_master_says_what_to_do_and_its_data_can_be_salvaged(make_service):
    service = await start_with_posts(make_service, 1, run_master=TRUSTING_MASTER, metrics=True)
    file = database_of(service, "h1")
    await waiting.until(lambda: b"post 299" in file.read_bytes() and not Path(f"{file}-wal").stat().st_size)
    service.kill_host("h1")
    earlier = file.read_bytes()
    service.revive_host("h1")
    async with service.client() as client:
        await client.user("cora").login(), await client.user("cora").post("only in the log")
    service.kill_host("h1")
    for path in database_files(file.parent):  # as if the master had crashed before SQLite's commit
        path.unlink(missing_ok=True)
    file.write_bytes(earlier.replace(b"post 150", b"post 050"))
    (service.folder / "h1/data" / UNREADABLE_STATE).touch()
    service.revive_host("h1")
    lines = await explanation(service, "h1", Code.ONLY_COPY_DAMAGED)
    assert f"{database_of(service, 'h1')} is damaged" in lines["cause"]
    assert "salvage" in lines["next"]
    assert "tinysns_slave_master_corrupt 1.0" in await metrics_of(service, "h1", "slave")
    backup = await sns(service, "h1", "backup", service.folder / "backup.db")
    assert (backup.returncode, "wrong checksum" in backup.stderr) == (1, True)
    salvage = await sns(service, "h1", "backup", "--salvage", database_of(service, "h1"), service.folder / "saved.db")
    found = json.loads(salvage.stdout)
    assert (found["posts"], found["incomplete_tables"], found["wrong_pages"]) == (len(TEXTS) + 1, ["posts"], 1)
    assert found["log_term"] > 1
    assert "saved 301 of about 301 posts" in salvage.stderr
    assert (await sns(service, "h1", "backup", "--verify", "--full", service.folder / "saved.db")).returncode == 0
    assert (service.folder / "saved.db").stat().st_mode & 0o777 == 0o600
    assert not [*service.folder.glob(".tinysns-draft-*")]

    service.kill_host("h1")
    flip(next((service.folder / "h1/data/log").glob("*.raftlog")), 0)
    salvage = await sns(service, "h1", "backup", "--salvage", file, service.folder / "without-log.db")
    assert (json.loads(salvage.stdout)["posts"], "writes may be missing" in salvage.stderr) == (len(TEXTS), True)


@pytest.mark.parametrize("flips", [True, False], ids=["with flips", "without flips"])
@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.minutes) for seed in range(2, 8))])
async def test_random_flips_among_kills_and_snapshots_reach_no_client_and_replace_no_right_copy(
    make_service, seed, flips
):
    chance, short_log = random.Random(seed), {"consensus": {"compact_every_entries": 20, "keep_entries": 5}}
    service = make_service(3, readers=1, settings={"master": short_log})
    service.start()
    await service.ready()
    texts = [chance.randbytes(chance.choice((50, 400, 3000, 15_000))).hex() for _ in range(2600)]
    flipped, is_over = set(), False

    async def write() -> None:
        for number in itertools.takewhile(lambda _: not is_over, itertools.count()):
            texts.append(f"later {number}")
            await ann.post(texts[-1])
            await asyncio.sleep(0.01)

    async def read(reading: random.Random) -> None:
        while not is_over:
            first = reading.randrange(len(positions) - 1)
            page = await client.author_page("ann", positions[first], limit=5, forwards=True)
            assert page.posts
            assert [post.text for post in page.posts] == texts[first + 1 : first + 1 + len(page.posts)]
            await asyncio.sleep(0.01)

    async def flip_somewhere(host: str, page_share: float, bit: int) -> None:
        file = database_of(service, host)
        with suppress(FileNotFoundError):  # a snapshot has just replaced it
            flip(file, int(page_share * file.stat().st_size), bit)
            flipped.add(host)

    async def miss_the_log(host: str) -> None:
        applied_index = (await status_of(service, host)).applied_index
        service.kill_host(host)

        async def is_behind() -> bool:
            others = [await service.master_status(other) for other in service.names if other != host]
            return all(other and other.first_index > applied_index + 40 for other in others)

        await waiting.until(is_behind, f"{host} needs a snapshot", 120, pause_seconds=0.2)
        service.revive_host(host)

    async def are_intact() -> bool:
        checks = (sns(service, host, "backup", service.folder / f"{host}.db") for host in service.names)
        failures = [done.stderr for done in await asyncio.gather(*checks) if done.returncode]
        for backup in service.folder.glob("*.db"):
            backup.unlink()
        return not failures and await _is_healthy(service)

    async with service.client() as client:
        ann, bob = client.user("ann"), client.user("bob")
        await ann.login(), await bob.login(), await bob.follow("ann"), await ann.post_all(texts)
        positions = [post.position for post in await bob.history()]
        await waiting.until(
            lambda: all(database_of(service, h).stat().st_size > WRITER_CACHE_BYTES for h in service.names)
        )
        async with asyncio.TaskGroup() as traffic:
            traffic.create_task(write()), traffic.create_task(read(random.Random(seed)))
            for _ in range(MAX_RECENT_REPAIRS):
                victim, other_victim, away, _spared = chance.sample(service.names, 4)
                places = [(host, chance.random(), chance.randrange(8)) for host in (victim, other_victim)]
                await miss_the_log(away)
                for place in places[: chance.randint(1, 2) * flips]:
                    await flip_somewhere(*place)
                await asyncio.sleep(chance.uniform(0, 1))
                service.kill_host(killed := chance.choice(service.names))
                service.revive_host(killed)
                await waiting.until(are_intact, "all masters are intact", 180, pause_seconds=1)
            is_over = True
        await compared_again(service, *service.names)
        for master in service.client_masters.values():
            assert [post.text for post in await client.history("bob", only=[master])] == texts
    await digests_agree(service)
    alarmed = take_alarms(service)
    assert alarmed <= flipped
    assert bool(alarmed) == flips
