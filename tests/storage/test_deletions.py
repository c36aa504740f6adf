"""A deletion has the same result however a master splits the log into transactions."""

from pathlib import Path

import pytest

from tests.storage.logs import digest, entry
from tinysns.domain.positions import position_at
from tinysns.domain.writes import Command, Deletion, Login, Post
from tinysns.storage.entries import encode_deletion
from tinysns.storage.reader import Reader
from tinysns.storage.state import StateMachine
from tinysns.wire.v1 import log_pb2


@pytest.mark.parametrize(("position", "kept"), [(position_at(2, 0), 1), (position_at(4, 0), 2), ((1 << 64) - 1, 2)])
def test_only_an_earlier_post_is_deleted(tmp_path: Path, position: int, kept: int) -> None:
    item = log_pb2.Item(command=encode_deletion(Deletion("ann", position)))
    log = [
        entry(1, Command(1, 1, Login("ann"))),
        entry(2, Command(1, 2, Post("ann", ("earlier",)))),
        (3, log_pb2.Entry(items=[item]).SerializeToString()),
        entry(4, Command(1, 3, Post("ann", ("later",)))),
    ]
    at_once, one_by_one = (StateMachine.create(tmp_path / name, "test") for name in "ab")
    at_once.apply(log, 4)
    for one in log:
        one_by_one.apply([one], one[0])
    assert digest(at_once) == digest(one_by_one)
    reader = Reader(at_once)
    assert sum(reader.has_post("ann", position_at(index, 0)) for index in (2, 4)) == kept
    for opened in (reader, at_once, one_by_one):
        opened.close()
