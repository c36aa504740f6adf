"""A cut stops exactly the data that crosses it, and both sides notice only silence."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

from tests.waiting import until
from tinysns.local.cuts import Cuts
from tinysns.local.network import Relay
from tinysns.local.ports import free_ports

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclass
class Pair:
    """h1 connects to h2 through a relay."""

    cuts: Cuts
    relay_port: int
    target_port: int
    accepted: "asyncio.Queue[Connection]"

    async def listen(self) -> asyncio.Server:
        return await asyncio.start_server(lambda *ends: self.accepted.put_nowait(ends), "127.0.0.1", self.target_port)

    async def dial(self) -> Connection:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.relay_port)
        writer.write(b"hello")
        return reader, writer

    async def accept(self) -> Connection:
        reader, writer = await self.accepted.get()
        assert await reader.readexactly(5) == b"hello"
        return reader, writer


@pytest.fixture
def cuts(tmp_path: Path) -> Cuts:
    found = Cuts(tmp_path)
    found.folder.mkdir()
    return found


@pytest.fixture
async def pair(cuts: Cuts) -> AsyncIterator[Pair]:
    found = Pair(cuts, *free_ports(2), asyncio.Queue())
    there, back = partial(cuts.find, "h1", "h2"), partial(cuts.find, "h2", "h1")
    relay = Relay(f"127.0.0.1:{found.target_port}", there, back, partial(cuts.note_stopped, "h1", "h2"))
    server = await relay.listen(f"127.0.0.1:{found.relay_port}")
    yield found
    server.close()
    relay.drop()


async def is_silent(reader: asyncio.StreamReader) -> bool:
    try:
        async with asyncio.timeout(0.2):
            await reader.read(1)
    except TimeoutError:
        return True
    return False


@pytest.mark.parametrize(
    ("name", "stopped"),
    [
        ("h1", {"12", "13", "21", "31"}),
        ("h2,h3", {"12", "13", "21", "31"}),
        ("h2, h3", {"12", "13", "21", "31"}),
        ("to-h1", {"21", "31"}),
        ("notes.txt", set()),
    ],
)
def test_the_name_of_a_file_says_what_it_cuts(cuts: Cuts, name: str, stopped: set[str]) -> None:
    (cuts.folder / name).touch()
    assert {a + b for a in "123" for b in "123" if cuts.find(f"h{a}", f"h{b}")} == stopped


def test_a_folder_or_another_file_is_no_cut_and_stays(cuts: Cuts) -> None:
    (cuts.folder / "h1").mkdir()
    (cuts.folder / "h264.mp4").touch()
    assert cuts.read() == {}
    cuts.remove_all()
    assert len(list(cuts.folder.iterdir())) == 2


async def test_neither_data_nor_the_end_of_a_connection_crosses_a_cut(pair: Pair) -> None:
    with closing(await pair.listen()):
        _, writer = await pair.dial()
        reader, _unused = await pair.accept()
        cut = pair.cuts.file(["h1"])
        cut.touch()
        writer.write(b"lost")
        writer.close()
        await until(lambda: cut.read_text() == "h1 to h2\n")
        assert await is_silent(reader)
        cut.unlink()
        assert await reader.read() == b""


async def test_a_cut_in_one_direction_leaves_the_other(pair: Pair) -> None:
    with closing(await pair.listen()):
        h1_reader, h1_writer = await pair.dial()
        h2_reader, h2_writer = await pair.accept()
        pair.cuts.file(["h1"], is_one_way=True).touch()
        h2_writer.write(b"lost")
        assert await is_silent(h1_reader)
        h1_writer.write(b"arrives")
        assert await h2_reader.readexactly(7) == b"arrives"


async def test_a_new_connection_waits_for_its_target_and_for_the_end_of_a_cut(pair: Pair) -> None:
    reader, _unused = await pair.dial()
    assert await is_silent(reader)
    pair.cuts.file(["h2"]).touch()
    with closing(await pair.listen()):
        assert await is_silent(reader)
        assert pair.accepted.empty()
        pair.cuts.remove_all()
        _, writer = await pair.accept()
        writer.close()
        assert await reader.read() == b""
