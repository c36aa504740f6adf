"""From the entries of a log to the rows of a card."""

import pytest

from tinysns.cli.lesson import _show_logs
from tinysns.domain.writes import PROBE, Command, Post, Register
from tinysns.lessons.log_tail import MAX_ROWS, LogTail, Row, aligned_rows
from tinysns.master.log_summary import summarize
from tinysns.storage.entries import LevelRise, encode_command, encode_item
from tinysns.wire.v1 import log_pb2
from tinysns.wire.v1.master_pb2 import LogPage

PAGE_ENTRIES = 300
ELECTION = b""


def entry(*commands: Command) -> bytes:
    return log_pb2.Entry(items=[log_pb2.Item(command=encode_command(one)) for one in commands]).SerializeToString()


def post(number: int, text: str = "hello") -> bytes:
    return entry(Command(7, number, Post("ann", (text,))))


def probes(term: int, count: int) -> list[tuple[int, bytes]]:
    return [(term, entry(Command(8, 1, PROBE)))] * count


def read(tail: LogTail, log: list[tuple[int, bytes]], uncommitted: int = 0) -> list[str]:
    """Read one page of a log, whose entries are (term, data)."""
    page = [*enumerate(log, 1)][tail.after_index :][:PAGE_ENTRIES]
    entries = [summarize(index, term, index <= len(log) - uncommitted, data) for index, (term, data) in page]
    tail.add(LogPage(entries=entries, last_index=len(log)))
    return words(aligned_rows({"h1": tail}, ["hello"])["h1"])


def words(rows: list[Row]) -> list[str]:
    return [" ".join(f"{r.index} {r.term or ''} {r.kind} {r.text} {r.state}".split()) for r in rows]


def tail_of(log: list[tuple[int, bytes]], uncommitted: int = 0) -> LogTail:
    read(tail := LogTail(), log, uncommitted)
    return tail


def test_a_conflict_stays_in_one_row_of_all_logs_until_its_entry_is_replaced() -> None:
    shared = [(2, ELECTION), *probes(2, 8)]
    log = [*shared, (3, ELECTION), *probes(3, 5), *((3, post(number)) for number in range(1, 9))]
    tails = {"old": tail_of([*shared, *probes(2, 2), (2, post(1))], uncommitted=3), "new": tail_of(log)}
    old, new = aligned_rows(tails, ["hello"]).values()
    assert words(old) == ["12 2 post hello uncommitted", *(f"{index} absent" for index in range(20, 24))]
    assert words(new) == ["12 3 probe committed", *(f"{index} 3 post hello committed" for index in range(20, 24))]
    assert [row.index for row in (*old, *new) if row.follows_gap] == [20, 20]
    assert old[-1].last_index == 12
    read(tails["old"], log)
    old, new = aligned_rows(tails, ["hello"]).values()
    assert (words(old)[0], words(new)[0]) == ("12 2 post hello replaced", "12 blank")
    assert old[1:] == new[1:]
    assert [(row.index, row.follows_gap) for row in old[:3]] == [(12, False), (12, False), (21, True)]


def test_logs_that_were_read_a_probe_apart_look_the_same() -> None:
    tails = {f"h{count}": tail_of([(2, ELECTION), *probes(2, count)]) for count in (8, 9)}
    first, second, silent = aligned_rows({**tails, "h1": LogTail()}, ()).values()
    assert words(first) == words(second) == ["1 2 election committed", "9 2 probe committed"]
    assert words(silent) == ["1 unread", "9 unread"]
    assert aligned_rows({"h1": LogTail()}, ()) == {"h1": []}


def test_a_terminal_shows_a_conflict_in_one_line(capsys: pytest.CaptureFixture[str]) -> None:
    old, new = tail_of([(2, ELECTION), (2, post(1))], 1), tail_of([(2, ELECTION), (3, ELECTION), *probes(3, 9)])
    _show_logs(aligned_rows({"h1": new, "h2": old, "h3": new}, ["hello"]))
    assert [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()] == [
        "log of h1, h3 log of h2",
        "#1 term 2 election committed term 2 election committed",
        "#2 term 3 election committed term 2 post hello uncommitted",
        "...",
        "#11 term 3 probe committed no entry",
    ]


def test_probes_push_no_entry_out_of_sight() -> None:
    tail, log = LogTail(), [(2, ELECTION), *probes(2, 400), (2, post(1)), *probes(2, 400)]
    for _ in range(3):
        rows = read(tail, log, uncommitted=1)
    assert rows == ["1 2 election committed", "402 2 post hello committed", "802 2 probe uncommitted"]


def test_a_replaced_entry_and_its_successor_stay_in_sight_until_they_are_dropped() -> None:
    tail = LogTail()
    assert read(tail, [(2, ELECTION), (2, post(1))], uncommitted=1)[-1] == "2 2 post hello uncommitted"
    log = [(2, ELECTION), (3, ELECTION), *((3, post(number)) for number in range(1, 100))]
    rows = read(tail, log)
    assert rows[:2] == ["2 2 post hello replaced", "2 3 election committed"]
    assert len(rows) == MAX_ROWS
    assert read(tail, log) == rows
    tail.drop_replaced()
    assert read(tail, log) == [f"{index} 3 post hello committed" for index in range(97, 102)]


def test_a_conflict_replaces_the_later_entries_as_well() -> None:
    tail = LogTail()
    read(tail, [*probes(2, 1), (2, post(1))], uncommitted=2)
    assert read(tail, [(3, ELECTION)]) == ["1 3 election committed", "2 2 post hello replaced"]


def test_an_entry_that_a_later_leader_commits_is_not_replaced_and_its_second_copy_is_a_retry() -> None:
    tail = LogTail()
    read(tail, [(2, post(1))], uncommitted=1)
    rows = read(tail, [(2, post(1)), (3, ELECTION), (3, post(1))])
    assert rows == ["1 2 post hello committed", "2 3 election committed", "3 3 retry hello committed"]


def test_the_second_read_of_a_busy_log_reaches_its_end() -> None:
    tail, log = LogTail(), [(2, post(number, "unknown to the page")) for number in range(1, 2001)]
    read(tail, log)
    assert read(tail, log)[-1] == "2000 2 post committed"


def test_a_summary_has_no_name_text_or_token() -> None:
    for write in (Post("secret", ("secret",)), Register("secret", b"secret".ljust(32))):
        command = Command(7, 1, write, proof=b"secret".ljust(32))
        summary = summarize(5, 2, True, entry(Command(8, 1, PROBE), command, command))
        assert (summary.kind, summary.more_writes) == (type(write).__name__.lower(), 1)
        assert b"secret" not in summary.SerializeToString()


def test_entries_without_a_write_have_a_word() -> None:
    rise = log_pb2.Entry(items=[log_pb2.Item(command=encode_item(LevelRise(4, 0)))]).SerializeToString()
    assert [summarize(5, 2, True, data).kind for data in (None, rise, b"\xff")] == ["members", "level", "unknown"]
