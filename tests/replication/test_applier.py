"""Batches share a transaction, on the event loop and in the thread, and each is committed without further ones."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.waiting import until
from tinysns.replication import applier
from tinysns.storage import state as state_module
from tinysns.storage.schema import connect, read_applied_index
from tinysns.storage.state import StateMachine

SIZES = [100, applier.ON_LOOP_BYTES + 1]


class Member:
    """An applier with a log of entries that change only the applied index."""

    def __init__(self, folder: Path) -> None:
        self.state, self.crashes, self._batches = StateMachine.create(folder, "c"), [], []
        self.compactions = []
        node = SimpleNamespace(
            applied=lambda _: None, committed=lambda _: self._batches.pop() if self._batches else None
        )
        self.applier = applier.Applier(node, self.state, lambda *_: None, self.crashes.append, lambda _: None)

    async def apply(self, size_bytes: int) -> None:
        index = self.state.applied_index + 1
        self._batches.append(SimpleNamespace(entries=[(index, b"\xff" * size_bytes)], index=index))
        self.applier.apply_next()
        await self.applier.run(lambda: None)

    def committed_index(self) -> int:
        with closing(connect(self.state.database(), read_only=True)) as database:
            return read_applied_index(database)


@pytest.fixture
async def member(tmp_path: Path) -> AsyncIterator[Member]:
    member = Member(tmp_path)
    yield member
    await member.applier.close()
    member.state.close()
    assert not member.crashes


@pytest.fixture
def compactor(member: Member, monkeypatch: pytest.MonkeyPatch) -> applier.Compactor:
    """Its node only records the requests to compact."""
    monkeypatch.setattr(applier, "measure", lambda *_: SimpleNamespace(is_tight=False))
    node = SimpleNamespace(
        status=lambda: SimpleNamespace(first=0, log_bytes=0),
        compact=lambda index, *_, **__: member.compactions.append(index),
    )
    consensus = SimpleNamespace(compact_every_entries=1, keep_entries=0)
    settings = SimpleNamespace(members=["h1"], me="h1", consensus=consensus)
    return applier.Compactor(settings, node, member.state, member.applier)


@pytest.mark.parametrize("size_bytes", SIZES)
async def test_a_transaction_ends_when_it_is_full(
    member: Member, monkeypatch: pytest.MonkeyPatch, size_bytes: int
) -> None:
    monkeypatch.setattr(applier, "COMMIT_SECONDS", 3600.0)
    monkeypatch.setattr(applier, "OPEN_BYTES", 2 * size_bytes)
    for committed_index in (0, 0, 3, 3):
        await member.apply(size_bytes)
        assert member.committed_index() == committed_index


@pytest.mark.parametrize("size_bytes", SIZES)
async def test_the_last_batch_is_committed_even_if_its_time_ends_during_a_checkpoint(
    member: Member, size_bytes: int
) -> None:
    await member.apply(size_bytes)
    member.applier._checkpointing = True
    await until(lambda: member.committed_index() == 1)


async def test_an_open_transaction_does_not_keep_a_long_write_ahead_log(
    member: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    state = member.state
    monkeypatch.setattr(state_module, "WAL_LIMIT_BYTES", 0)
    monkeypatch.setattr(state_module, "sync_file", lambda _: state.apply([], 2, commit=False))
    state.apply([], 1)
    assert state.checkpoint() == 1
    assert state._opened.wal_bytes() == 0


async def test_an_idle_member_repeats_a_compaction_that_its_node_has_ignored(
    member: Member, compactor: applier.Compactor
) -> None:
    await member.apply(100)
    await compactor.run_once()
    await compactor.run_once()
    assert member.compactions == [1, 1]


@pytest.mark.parametrize("is_ours", [True, False], ids=["a long query", "a backup"])
async def test_long_queries_make_way_once_for_the_reset_of_a_long_write_ahead_log(
    member: Member, compactor: applier.Compactor, monkeypatch: pytest.MonkeyPatch, is_ours: bool
) -> None:
    monkeypatch.setattr(state_module, "WAL_LIMIT_BYTES", 0)
    monkeypatch.setattr(applier, "_MAKE_WAY_EVERY_BYTES", 0)

    async def write_and_checkpoint() -> None:
        await member.apply(100)
        await compactor.run_once()

    with closing(connect(member.state.database(), read_only=True)) as query:
        query.execute("BEGIN")
        read_applied_index(query)
        await write_and_checkpoint()
        making_way = asyncio.create_task(compactor.make_way())
        await asyncio.sleep(0)
        assert not making_way.done()
        if is_ours:
            query.execute("COMMIT")
        await write_and_checkpoint()
        await making_way
        assert bool(member.state.kept_log_bytes) != is_ours
        await asyncio.wait_for(compactor.make_way(), 60)
