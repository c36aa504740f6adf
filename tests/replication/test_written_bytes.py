"""Storing a short post writes little more to the disk than the pages that its transaction has changed."""

from contextlib import closing
from pathlib import Path

from tests.storage.logs import entry
from tinysns.domain.writes import Command, Login, Post
from tinysns.replication.applier import OPEN_BYTES
from tinysns.storage.state import StateMachine

AUTHORS, ENTRIES = [f"author{n}" for n in range(64)], 100


def written_bytes() -> int:
    return int(Path("/proc/thread-self/io").read_text().split()[3])


def test_a_short_post_of_many_busy_authors_writes_few_bytes(tmp_path: Path) -> None:
    with closing(StateMachine.create(tmp_path / "state", "cluster")) as state:
        state.apply([entry(1, *(Command(n, 1, Login(name), 1) for n, name in enumerate(AUTHORS, 1)))], 1)
        before, open_bytes = written_bytes(), 0
        for index in range(2, 2 + ENTRIES):
            posts = entry(index, *(Command(n, index, Post(name, ("x" * 100,)), 1) for n, name in enumerate(AUTHORS, 1)))
            open_bytes += len(posts[1])
            assert all(effect.fresh for effect in state.apply([posts], index, commit=open_bytes > OPEN_BYTES))
            open_bytes = 0 if open_bytes > OPEN_BYTES else open_bytes
        state.checkpoint()
        assert (written_bytes() - before) / (len(AUTHORS) * ENTRIES) < 1000
