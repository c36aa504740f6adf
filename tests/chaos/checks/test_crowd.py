"""The checks cover every client of a crowd, and the reports show how long it waited."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from chaos.checks.verdict import Verdict, Word, check_run
from chaos.cli import cli
from chaos.errors import CannotRun
from chaos.measures.crowd import CrowdWait
from chaos.records.history import RECEIPT, read_histories
from chaos.records.plan import Plan
from chaos.report import build
from tests.chaos.factories import MS, PLAN, RECORD, S, append, position, write_run

pytestmark = pytest.mark.seconds

CLIENTS = 5  # in each of two processes
SENT_MS = {1: 100, 2: 310, 3: 1100, 4: 1310}  # by the number of the post; the faults are at 300 and 1300 ms
POSITIONS = {n: position(1, at_ms // 5) + 1 for n, at_ms in (SENT_MS | {5: 1400}).items()}

Received = list[tuple[int, int]]  # (number of the post, ms)
ALL: Received = [(number, at_ms + 4) for number, at_ms in SENT_MS.items()]


def write_crowd(folder: Path, odd: Callable[[int], Received | None] = lambda _: None, *, ended: bool = True) -> None:
    """Write a run with a crowd. `odd` returns what a client of the second process receives, if that is not ALL."""
    write_run(folder)
    events = [{"t": 1, "e": "writer", "run": "r", "author": "a"}]
    for n, at_ms in SENT_MS.items():
        events += [
            {"t": at_ms * MS, "e": "invoke", "n": n},
            {"t": (at_ms + 1) * MS, "e": "ok", "n": n, "p": POSITIONS[n]},
        ]
    end = {"t": 3 * S, "e": "end", "problem": ""}
    append(folder / "history/author-1.jsonl", [*events, end])
    got = [{"t": 1, "e": "got", "p": POSITIONS[n], "a": "a", "x": f"r/a/{n}"} for n in (*SENT_MS, 5)]
    for part in (1, 2):
        path = folder / f"history/crowd-{part}.jsonl"
        append(path, [{"t": 1, "e": "crowd", "n": CLIENTS, "due": 0}, *got, *[end] * ended])
        received = [ALL if part == 1 or odd(client) is None else odd(client) for client in range(CLIENTS)]
        receipts = sorted((at_ms, client, n - 1) for client, posts in enumerate(received) for n, at_ms in posts)
        path.with_suffix(".receipts").write_bytes(b"".join(RECEIPT.pack(r, post, at) for at, r, post in receipts))


def check(folder: Path, plan: Plan = PLAN) -> Verdict:
    return check_run(plan, RECORD, read_histories(folder))


def late_after_the_first_fault(client: int) -> Received:
    return [ALL[0], (2, 410 + 100 * client), *ALL[2:]]


@pytest.mark.parametrize(
    ("received", "wrong"),
    [
        pytest.param([ALL[0], *ALL[2:]], "lost", id="a gap"),
        pytest.param(ALL[:-1], "lost", id="without the last post"),
        pytest.param([], "lost", id="no post"),
        pytest.param([*ALL, (4, 1400)], "duplicated", id="a duplicate"),
        pytest.param([(2, 400), (1, 401), *ALL[2:]], "out of order", id="out of order"),
        pytest.param([*ALL, (5, 1400)], "received although refused or never written", id="an invented post"),
    ],
)
def test_one_wrong_client_fails_the_run(tmp_path: Path, received: Received, wrong: str) -> None:
    write_crowd(tmp_path, {CLIENTS - 1: received}.get)
    verdict = check(tmp_path)
    assert (verdict.word, list(verdict.delivered.wrong)) == (Word.FAIL, [wrong])
    assert f"client {CLIENTS} of crowd-2 " in verdict.reasons[0]


@pytest.mark.parametrize(("received", "word"), [(ALL, Word.PASS), ([ALL[0], *ALL[2:]], Word.FAIL)])
def test_no_client_may_skip_an_unanswered_post_that_others_received(
    tmp_path: Path, received: Received, word: Word
) -> None:
    write_crowd(tmp_path, {0: received}.get)
    author = tmp_path / "history/author-1.jsonl"
    author.write_text(author.read_text().replace(f'"e": "ok", "n": 2, "p": {POSITIONS[2]}', '"e": "unknown", "n": 2'))
    assert len(read_histories(tmp_path).crowd_authors[0].acknowledged) == 3
    assert check(tmp_path).word is word


def test_the_median_and_the_last_client_are_measured_for_each_fault(tmp_path: Path) -> None:
    write_crowd(tmp_path, late_after_the_first_fault)
    verdict = check(tmp_path)
    assert verdict.word is Word.PASS
    assert [checked.waits.crowd_ms for checked in verdict.faults] == [CrowdWait(4, 500), CrowdWait(4, 4)]
    assert [waits.crowd_ms for waits in verdict.between_faults[:2]] == [CrowdWait(4, 4)] * 2
    assert check(tmp_path, Plan(1, 1.0, PLAN.steps, {"kill": 499})).word is Word.TOO_SLOW


def test_a_client_that_never_continues_waits_until_the_end(tmp_path: Path) -> None:
    write_crowd(tmp_path, {0: ALL[:1]}.get)
    assert check(tmp_path).faults[0].waits.crowd_ms == CrowdWait(4, 3000 - SENT_MS[2])


def test_a_crowd_whose_record_is_torn_gives_no_verdict(tmp_path: Path) -> None:
    write_crowd(tmp_path, ended=False)
    receipts = tmp_path / "history/crowd-1.receipts"
    receipts.write_bytes(receipts.read_bytes()[:-13])
    verdict = check(tmp_path)
    assert (verdict.word, verdict.reasons) == (Word.NO_VERDICT, ("the record of crowd-1, crowd-2 ends early",))


def test_damaged_receipts_are_refused(tmp_path: Path) -> None:
    write_crowd(tmp_path, {0: [(99, 1)]}.get)
    with pytest.raises(CannotRun, match=r"damaged: crowd-2\.receipts"):
        build(tmp_path)


@pytest.mark.usefixtures("empty_picture")
def test_all_reports_show_the_waits_of_the_crowd(tmp_path: Path) -> None:
    folder = tmp_path / "run"
    folder.mkdir()
    write_crowd(folder, late_after_the_first_fault)
    printed = CliRunner().invoke(cli, ["report", str(folder)]).output
    assert next(line for line in printed.splitlines() if line.startswith("  kill of leader")).split()[-1] == "500"
    assert "its 10 clients" in printed
    assert "the median client waited 4 ms, the last client 500 ms" in (folder / "report.html").read_text()
    report = json.loads((folder / "report.json").read_text())
    assert report["faults"][0]["crowd_ms"] == {"median": 4, "last": 500}
    assert [report["crowd"][key] for key in ("clients", "acknowledged", "received")] == [10, 4, 40]
    assert report["downtime"]["kill of leader"]["crowd_ms"]["last"]["max"] == 500


def test_a_stored_run_may_call_the_histories_of_its_crowd_readers(tmp_path: Path) -> None:
    write_crowd(tmp_path)
    for path in [*tmp_path.glob("history/crowd-*")]:
        path.rename(path.with_name(path.name.replace("crowd", "readers")))
    assert read_histories(tmp_path).crowd_size == 2 * CLIENTS
    assert check(tmp_path).word is Word.PASS
