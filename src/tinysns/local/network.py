"""A network between the hosts of a local cluster that can be cut without root (cuts.py).

    python -m tinysns.local.network FOLDER SENDER,RECEIVER,ADDRESS,TARGET ...

Each host has its own address for each inner port of another host. A *relay* listens there, and passes the bytes on.
It prints one line once all relays listen.

A cut acts like a lost cable: no data and no end of a connection crosses it, and both sides only notice silence. A
connection that has lost data ends when the cut does.
"""

import asyncio
import resource
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import uvloop

from tinysns.local.cuts import Cuts
from tinysns.runtime.process_name import name_process

_POLL_SECONDS = 0.05  # for the end of a cut, and for a target that does not listen
_CONNECT_SECONDS = 10.0  # the servers give up sooner
_READ_BYTES = 1 << 16

_Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Relay:
    """Passes connections on to `target`. The client must send first, as it does with TLS.

    `is_cut`, `is_cut_back`: whether the data to the target, or from it, is lost at this moment.
    `on_stopped`: called when a connection begins to lose data to the target.
    """

    def __init__(
        self,
        target: str,
        is_cut: Callable[[], object],
        is_cut_back: Callable[[], object],
        on_stopped: Callable[[], None] = lambda: None,
    ) -> None:
        self._target, self._is_cut, self._is_cut_back, self._on_stopped = target, is_cut, is_cut_back, on_stopped
        self._carrying: set[asyncio.Task[None]] = set()
        self.connections = 0
        """How many have reached the target."""

    async def listen(self, address: str) -> asyncio.Server:
        """Raise OSError if the address is in use."""
        return await asyncio.start_server(self._accept, *_split(address))

    def drop(self) -> None:
        """End all connections."""
        for task in self._carrying:
            task.cancel()

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.create_task(self._carry(reader, writer), name=f"relay to {self._target}")
        self._carrying.add(task)
        task.add_done_callback(self._carrying.discard)
        task.add_done_callback(lambda _: writer.close())

    async def _carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            async with asyncio.timeout(_CONNECT_SECONDS):
                first = await reader.read(_READ_BYTES)
                target_reader, target_writer = await self._connect(reader)
        except OSError:  # including the timeout
            return
        self.connections += 1
        target_writer.write(first)
        directions = (
            asyncio.create_task(_pass_on(reader, target_writer, self._is_cut, self._on_stopped)),
            asyncio.create_task(_pass_on(target_reader, writer, self._is_cut_back, lambda: None)),
        )
        try:
            await asyncio.wait(directions, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for direction in directions:
                direction.cancel()
            target_writer.close()

    async def _connect(self, client: asyncio.StreamReader) -> _Connection:
        """Wait for the target. If the relay hung up instead, a master would report that its certificate is wrong."""
        while not client.at_eof() and client.exception() is None:
            if not self._is_cut() and not self._is_cut_back():
                with suppress(OSError):
                    return await asyncio.open_connection(*_split(self._target))
            await asyncio.sleep(_POLL_SECONDS)
        raise ConnectionAbortedError


async def _pass_on(
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    is_cut: Callable[[], object],
    on_stopped: Callable[[], None],
) -> None:
    """Carry one direction of a connection. Return when the receiver may learn that the connection has ended."""
    with suppress(OSError, RuntimeError):  # uvloop raises the latter for a write to a closed connection
        while (data := await reader.read(_READ_BYTES)) and not is_cut():
            writer.write(data)
            await writer.drain()
    if is_cut():
        on_stopped()
    while is_cut():  # noqa: ASYNC110  # another process ends the cut
        await asyncio.sleep(_POLL_SECONDS)


def _split(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    return host, int(port)


async def _serve(cuts: Cuts, routes: Sequence[str]) -> None:
    for route in routes:
        sender, receiver, address, target = route.split(",")
        is_cut, is_cut_back = partial(cuts.find, sender, receiver), partial(cuts.find, receiver, sender)
        await Relay(target, is_cut, is_cut_back, partial(cuts.note_stopped, sender, receiver)).listen(address)
    print("listening", flush=True)
    await asyncio.Event().wait()


if __name__ == "__main__":
    name_process("network")
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))  # twelve hosts need about a thousand
    uvloop.run(_serve(Cuts(Path(sys.argv[1])), sys.argv[2:]))
