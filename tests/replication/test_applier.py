"""Batches share a transaction, on the event loop and in the thread, and each is committed without further ones."""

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
