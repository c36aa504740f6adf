"""From the entries of a log to the rows of a card."""

from tinysns.domain.writes import PROBE, Command, Post, Register
from tinysns.lessons.log_tail import MAX_ROWS, LogTail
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
    return [" ".join(f"{r.index} {r.term} {r.kind} {r.text} {r.state}".split()) for r in tail.rows(["hello"])]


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
