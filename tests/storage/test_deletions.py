"""A deletion has the same result however a master splits the log into transactions, and backups lack the text."""

from contextlib import closing
from pathlib import Path

import pytest

from tests.storage.edits import edit
from tests.storage.logs import Log, digest, entry, item_entry, outcomes, state_at
from tinysns.domain import levels
from tinysns.domain.positions import position_at
from tinysns.domain.writes import Command, Deletion, Follow, Login, Outcome, Post, Register
from tinysns.storage import backups, pages
from tinysns.storage.entries import LevelRise
from tinysns.storage.lookups import Lookups
from tinysns.storage.retention import Expiry
from tinysns.storage.state import StateMachine


@pytest.mark.parametrize(("position", "kept"), [(position_at(2, 0), 1), (position_at(4, 0), 2), ((1 << 64) - 1, 2)])
def test_only_an_earlier_post_is_deleted(tmp_path: Path, position: int, kept: int) -> None:
    log = [
        entry(1, Command(1, 1, Login("ann"))),
        entry(2, Command(1, 2, Post("ann", ("earlier",)))),
        item_entry(3, Deletion("ann", position)),
        entry(4, Command(1, 3, Post("ann", ("later",)))),
    ]
    at_once, one_by_one = (StateMachine.create(tmp_path / name, "test") for name in "ab")
    at_once.apply(log, 4)
    for one in log:
        one_by_one.apply([one], one[0])
    assert digest(at_once) == digest(one_by_one)
    lookups = Lookups(at_once)
    with lookups.view() as view:
        assert len(pages.by_author(view, "ann", 0, 5, forwards=True)[0]) == kept
    for opened in (lookups, at_once, one_by_one):
        opened.close()


def test_a_timeline_gets_only_the_deletions_of_posts_between_follow_and_unfollow(log: Log, lookups: Lookups) -> None:
    log.login("ann", "bob")
    before = log.post("ann", "before")
    log.follow("bob", "ann")
    between = log.post("ann", "between")
    log.unfollow("bob", "ann")
    after = log.post("ann", "after")
    for index, position in enumerate((before, between, after), log.machine.applied_index + 1):
        log.machine.apply([item_entry(index, Deletion("ann", position))], index)
    assert lookups.deletions("bob", (0, 0), index, 10) == [(index - 1, between, "ann")]


@pytest.mark.parametrize("length", [40, 20_000], ids=["within a page", "on pages of its own"])
def test_a_later_backup_does_not_contain_the_deleted_text(log: Log, tmp_path: Path, length: int) -> None:
    log.login("ann")
    position = log.post("ann", *(f"kept {n}" for n in range(500)), "secret".ljust(length, "!"), "last") + 500
    index = log.machine.applied_index + 1
    log.machine.apply([item_entry(index, Deletion("ann", position))], index)
    assert backups.make(tmp_path / "state", tmp_path / "backup.db", index, 0.0).posts == 501
    content = (tmp_path / "backup.db").read_bytes()
    assert [text in content for text in (b"kept 499", b"secret", b"!" * 20)] == [True, False, False]


@pytest.mark.parametrize("batch_entries", [1, 2, 3, 4])
def test_the_answers_of_numbered_deletions_follow_from_the_log_alone(log: Log, batch_entries: int) -> None:
    first = position_at(1, 2)
    cases = [
        (Command(2, 1, Deletion("ann", first + 499)), Outcome.NO_SUCH_POST),  # it has expired, but may have a row
        (Command(2, 2, Deletion("bob", first + 500)), Outcome.NO_SUCH_POST),
        (Command(2, 3, Deletion("nobody", first + 500)), Outcome.UNKNOWN_USER),
        (Command(2, 4, Deletion("ann", first + 500)), Outcome.DONE),
        (Command(2, 4, Deletion("ann", first + 500)), Outcome.DONE),  # a retry
        (Command(2, 5, Deletion("ann", first + 500)), Outcome.NO_SUCH_POST),
        (Command(2, 6, Deletion("ann", (1 << 64) - 1)), Outcome.NO_SUCH_POST),
        (Command(2, 7, Register("ann", bytes(32))), Outcome.DONE),
        (Command(2, 8, Deletion("ann", first + 501)), Outcome.DENIED),
        (Command(2, 9, Deletion("ann", first + 501), by_operator=True), Outcome.DONE),
    ]
    entries = [
        entry(1, Command(1, 1, Login("ann")), Command(1, 2, Login("bob")), Command(1, 3, Post("ann", ("x",) * 502))),
        item_entry(2, Expiry(2, first + 499, 0)),
        entry(3, *(command for command, _ in cases)),
        entry(4, Command(3, 1, Deletion("ann", first + 501), proof=bytes(32))),
    ]
    found = []
    for at in range(0, len(entries), batch_entries):
        found += outcomes(log.machine, entries[at : at + batch_entries])
    assert found[3:] == [*(outcome for _, outcome in cases), Outcome.NO_SUCH_POST]


@pytest.mark.parametrize("batch_entries", [1, 3, 20])
def test_a_deletion_prunes_by_the_level_at_its_own_entry(monkeypatch: pytest.MonkeyPatch, batch_entries: int) -> None:
    monkeypatch.setattr("tinysns.storage.database.MAX_KEPT_DELETIONS", 2)
    deletions = [Deletion("ann", position_at(1, 3 + n)) for n in range(8)]
    items = [*deletions[:4], LevelRise(levels.WHOLE_DAY, 0), *deletions[4:]]
    writes = Login("ann"), Login("bob"), Follow("bob", "ann"), Post("ann", ("x",) * 8)
    entries = [
        entry(1, *(Command(1, number, write) for number, write in enumerate(writes, 1))),
        *(item_entry(index, item) for index, item in enumerate(items, 2)),
    ]
    with state_at(levels.ALL_NUMBERED) as machine, closing(Lookups(machine)) as lookups:
        for at in range(0, len(entries), batch_entries):
            outcomes(machine, entries[at : at + batch_entries])
        assert [one.entry_index for one in lookups.deletions("bob", (0, 0), 99, 99)] == [4, 5, 7, 8, 9, 10]
        assert lookups.forgotten_deletions_index() == 4


@pytest.mark.parametrize(
    "broken", ["", "posts SET time_unix_ns", "deletions SET entry", "lost_entries SET first_entry"]
)
def test_a_salvage_keeps_the_lost_entries_and_records_its_own_losses(log: Log, tmp_path: Path, broken: str) -> None:
    log.login("ann")
    log.do(Deletion("ann", log.post("ann", "deleted", "kept")))
    backups.make(tmp_path / "state", backup := tmp_path / "backup.db", last := log.machine.applied_index, 0.0)
    backups.prepare(tmp_path, backup, "second", 0)
    source, begin = tmp_path / "restoring/sns.db", backups.plan(tmp_path).applied_index
    if broken:
        edit(source, f"UPDATE {broken} = 'x'")
    backups.salvage(source, backup)
    backups.prepare(tmp_path, backup, "third", 0)
    backups.begin(tmp_path, tmp_path / "third")
    with closing(StateMachine.open(tmp_path / "third", "third")) as machine, closing(Lookups(machine)) as lookups:
        assert lookups.forgotten_deletions_index() == (begin + 1 if broken else 0)
        assert lookups.is_lost(last + 1) == lookups.is_lost(begin - 1) == ("lost_entries" not in broken)
        end = machine.applied_index
        assert [*map(lookups.is_lost, (last, begin, begin + 1, end - 1, end))] == [False, False, True, True, False]
