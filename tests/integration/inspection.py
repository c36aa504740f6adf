"""Look into the servers of a local cluster: each one answers on a Unix socket in the cluster's folder."""

import asyncio
import gc
import json
import os
import weakref
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from tests.chaos.planted.planting import bug, host_folder

LARGE_BYTES = 100_000
_COLLECTOR = "tinysns.runtime.garbage.keep_pauses_short"  # each server runs this as a task


@bug("all", _COLLECTOR)
async def count_tasks(keep_pauses_short: Callable) -> None:
    await _serve(lambda: len(asyncio.all_tasks()))
    await keep_pauses_short()


@bug("all", _COLLECTOR)
async def list_large_garbage(_: Callable) -> None:
    gc.collect()
    gc.disable()
    await _serve(_large_garbage)


def _large_garbage() -> list[str]:
    """Describe the large objects that only a collection frees."""
    gc.set_debug(gc.DEBUG_SAVEALL)
    gc.collect()
    gc.set_debug(0)
    found = [repr(holder)[:200] for holder in gc.garbage if any(map(_is_large, gc.get_referents(holder)))]
    gc.garbage.clear()
    gc.collect()
    return found


def _is_large(thing: object) -> bool:
    if type(thing) in weakref.ProxyTypes:  # `isinstance` raises an error for a dead one
        return False
    if isinstance(thing, Message):
        return thing.ByteSize() >= LARGE_BYTES
    return isinstance(thing, bytes | str) and len(thing) >= LARGE_BYTES


async def _serve(answer: Callable[[], object]) -> None:
    def on_connection(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):  # after an error, the test must fail instead of waiting
            writer.write(json.dumps(answer()).encode())

    await asyncio.start_unix_server(on_connection, host_folder().parent / f"{os.getpid()}.sock")


async def inspect(folder: Path, pid: int) -> Any:
    """Return the answer of a server that has one of the functions above planted."""
    reader, writer = await asyncio.open_unix_connection(folder / f"{pid}.sock")
    with closing(writer):
        return json.loads(await reader.read())
