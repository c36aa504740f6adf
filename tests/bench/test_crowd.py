"""The benchmark of a crowd: its graph, its cheap clients, and a whole run."""

import asyncio
import json
import sqlite3
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, closing
from dataclasses import replace
from pathlib import Path

import grpc
import pytest
from click.testing import CliRunner

from bench.checkout import ROOT, Checkout
from bench.clients import CheapCrowd
from bench.crowd import command, graph
from bench.crowd.rows import ROWS
from bench.crowd.scenarios import SCENARIOS
from bench.crowd.sizes import QUICK
from bench.results import Lost, Results
from chaos.cannot_run import CannotRun
from tinysns.rpc.failures import abort
from tinysns.wire.v1.sns_pb2 import Posts, TimelinePost, TimelineRequest

SECONDS = 120.0


def test_the_scenarios_fill_all_rows() -> None:
    assert sorted(row for scenario in SCENARIOS.values() for row in scenario.rows) == sorted(ROWS)


def test_a_graph_depends_on_its_seed_and_has_a_power_law(tmp_path: Path) -> None:
    def generate(folder: str, seed: int) -> Path:
        return graph.cached(Checkout("ours", ROOT, ""), tmp_path / folder, 1000, replace(QUICK, seed=seed))

    path = generate("a", 1)
    assert generate("b", 1).read_bytes() == path.read_bytes() != generate("a", 2).read_bytes()
    with closing(sqlite3.connect(path)) as database:
        of_graph = "SELECT count(*) FROM follows WHERE user LIKE 'user%' GROUP BY target ORDER BY 1"
        followers = [count for (count,) in database.execute(of_graph)]
        assert 15_000 < sum(followers) < 25_000
        assert followers[-1] > 30 * followers[len(followers) // 2]
        assert not database.execute("SELECT * FROM follows WHERE target NOT IN (SELECT name FROM users)").fetchall()
        posts = "SELECT count(DISTINCT position), max(position) >> 16 <= (SELECT applied_index FROM meta) FROM posts"
        assert database.execute(posts).fetchone() == (10_000, True)


@asynccontextmanager
async def crowd_of_one(timeline: Callable) -> AsyncIterator[CheapCrowd]:
    server = grpc.aio.server()
    handler = grpc.unary_stream_rpc_method_handler(timeline, TimelineRequest.FromString, Posts.SerializeToString)
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("tinysns.v1.Sns", {"Timeline": handler})])
    crowd = CheapCrowd(f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}")
    await server.start()
    try:
        await crowd.start(1, "tag", 10)
        yield crowd
    finally:
        await crowd._tasks.stop()
        await server.stop(None)


def post(position: int, text: str) -> Posts:
    return Posts(posts=[TimelinePost(position=position, text=text)])


async def test_a_cheap_client_obeys_retry_info_and_continues_from_its_cursor() -> None:
    calls = []

    async def timeline(request: TimelineRequest, context: grpc.aio.ServicerContext) -> None:
        calls.append((request.after_position, context.peer()))
        if len(calls) <= 2:
            sentence = "busy" * 100 ** (len(calls) - 1)  # short and long trailers
            await abort(context, grpc.StatusCode.RESOURCE_EXHAUSTED, "BUSY", sentence, retry_seconds=0.01)
        if len(calls) == 3:
            await context.write(post(11, "tag 0" + " " * 100_000))  # several frames, and beyond the first window
            await abort(context, grpc.StatusCode.UNAVAILABLE, "STOPPING", "it stops")
        await context.write(post(12, "tag 1"))
        await asyncio.Event().wait()

    async with crowd_of_one(timeline) as crowd:
        assert (await crowd.wait_for(1, SECONDS)).clients == 1
        assert await crowd.take_counts() == {"openings": 4, "of them told to wait": 2}
    cursors, connections = zip(*calls, strict=True)
    assert cursors == (10, 10, 10, 11)
    assert connections[0] == connections[1] == connections[2] != connections[3]


async def test_a_crowd_notices_a_missing_post() -> None:
    async def timeline(request: TimelineRequest, context: grpc.aio.ServicerContext) -> None:
        await context.write(post(11, "tag 0"))
        await context.write(post(13, "tag 2"))
        await asyncio.Event().wait()

    async with crowd_of_one(timeline) as crowd:
        with pytest.raises(Lost, match="post 2 instead of 1"):
            await crowd.wait_for(2, SECONDS)


@pytest.fixture
def output() -> Iterator[Path]:
    """A folder whose path is short enough for the sockets of the clusters below it."""
    with tempfile.TemporaryDirectory() as folder:
        yield Path(folder)


def test_a_tiny_run_goes_on_after_a_failed_row(output: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    call = command.Helper.call

    def fail_in_kill(helper: command.Helper, *arguments: object) -> object:
        if "kill" in helper.name:
            raise CannotRun("a planted failure")
        return call(helper, *arguments)

    monkeypatch.setattr(command.Helper, "call", fail_in_kill)
    words = f"--quick --only kill --only many --wait-seconds 120 --row-seconds 800 --output {output}"
    result = CliRunner().invoke(command.command, words.split(), catch_exceptions=False)
    assert result.exit_code == command.FAILED
    assert "| kill | failed: a planted failure |" in result.output
    found = Results.of_json(json.loads((output / "crowd.json").read_text())).measures
    assert {row: entry.runs for row, entry in found.items()} == {"idle": 0, "kill": 0, "many": 1}, result.output
    many = found["many"]
    assert many.p50 * many.parts["baseline s"] == pytest.approx(many.parts["s"], abs=0.001 * (1 + many.p50))
    assert many.parts["elections"] >= 1


@pytest.mark.parametrize(
    ("name", "old"), [("crowd", "readers"), ("many-clients", "many-readers"), ("course-clients", "course-readers")]
)
def test_the_options_for_clients_also_accept_their_old_names(name: str, old: str) -> None:
    for option in (name, old):
        assert command.command.make_context("crowd", [f"--{option}", "7"]).params[name.replace("-", "_")] == 7
