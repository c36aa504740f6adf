"""A real run passes, but never with one damaged timeline. The runs of earlier releases keep their verdict."""

import json
import random
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TypeVar
from unittest.mock import patch

import pytest
from click.testing import CliRunner

from chaos.checks.verdict import Verdict, Word, check_run
from chaos.cli import cli
from chaos.errors import CannotRun
from chaos.faults import FAULTS
from chaos.records.history import RECEIPT, read_histories, receipts_file
from chaos.records.plan import read_plan
from chaos.records.record import read_record
from tests.chaos.runs import unpack

pytestmark = pytest.mark.seconds

KINDS = ("follower", "reread", "course", "stopped", "crowd", "mixed", "live")
DAMAGES = ("drop", "repeat", "exchange", "invent", "cut")
_Item = TypeVar("_Item")


def check(folder: Path) -> Verdict:
    """Return the verdict without the measures, which take most of the time."""
    with patch("chaos.checks.verdict.measure", return_value=((), ())):
        return check_run(read_plan(folder / "plan.json"), read_record(folder), read_histories(folder))


def damaged(
    items: Sequence[_Item], places: Sequence[int], damage: str, invent: Callable[[_Item], _Item], chance: random.Random
) -> list[_Item]:
    """Damage one of the deliveries at `places`. The first and the last one are chosen more often."""
    first, last = 0, len(places) - 1
    if damage == "exchange":
        first, last = 1, last - 1  # for a course client, post 2 before post 1 is a correct backlog
    n = chance.choice((first, last, *(chance.randint(first, last) for _ in range(4))))
    at, result = places[n], list(items)
    if damage == "exchange":
        result[at], result[places[n + 1]] = items[places[n + 1]], items[at]
    elif damage in ("repeat", "invent"):
        result.insert(at + 1, items[at] if damage == "repeat" else invent(items[at]))
    else:
        for place in reversed(places[n:] if damage == "cut" else [at]):
            del result[place]
    return result


def invented(line: str) -> str:
    post = json.loads(line)
    post |= {"p": post["p"] + 1, "x": post["x"] + "00000"} if "p" in post else {"n": post["n"] + 100_000}
    return json.dumps(post) + "\n"


def damage_history(path: Path, damage: str, chance: random.Random) -> None:
    lines = path.read_text().splitlines(keepends=True)
    places = [n for n, line in enumerate(lines) if '"e":"got"' in line]
    if path.name.startswith("crowd"):
        path.write_text("".join((*lines[:-1], invented(lines[places[-1]]), lines[-1])))  # no client has it yet
        receipts, post = list(RECEIPT.iter_unpack(receipts_file(path).read_bytes())), len(places)
        client = chance.choice(receipts)[0]
        places = [n for n, receipt in enumerate(receipts) if receipt[0] == client]
        receipts = damaged(receipts, places, damage, lambda receipt: (client, post, receipt[2]), chance)
        receipts_file(path).write_bytes(b"".join(RECEIPT.pack(*receipt) for receipt in receipts))
        return
    if damage == "drop":  # a correct service can leave out these posts
        ends = [n for n, line in enumerate(lines) if '"e":"thrown out"' in line]
        excused = {max((place for place in places if place < end), default=0) for end in ends}
        if path.name.startswith("stopped"):  # its oldest post can be older than its follow
            excused.add(min(places, key=lambda place: json.loads(lines[place])["n"]))
        places = [place for place in places if place not in excused]
    path.write_text("".join(damaged(lines, places, damage, invented, chance)))


def test_the_undamaged_run_passes_and_has_every_kind_of_timeline(tmp_path: Path) -> None:
    folder = unpack("current", tmp_path)
    assert check(folder).reasons == ()
    seen = read_histories(folder)
    assert [sum(bool(timeline.received) for timeline in client.timelines) for client in seen.courses] == [2] * 5
    assert [bool(client.follows and client.received_ns) for client in seen.courses] == [True] * 2 + [False] * 3
    assert seen.stopped_followers[0].caught_up


@pytest.mark.parametrize(
    "seeds", [range(1), pytest.param(range(1, 10), marks=pytest.mark.minutes)], ids=("one", "many")
)
@pytest.mark.parametrize("damage", DAMAGES)
@pytest.mark.parametrize("kind", KINDS)
def test_a_run_with_one_damage_fails(tmp_path: Path, kind: str, damage: str, seeds: range) -> None:
    for seed in seeds:
        folder, chance = unpack("current", tmp_path), random.Random(f"{kind} {damage} {seed}")
        path = chance.choice(sorted(folder.glob(f"history/{kind}-*.jsonl")))
        damage_history(path, damage, chance)
        assert check(folder).word is Word.FAIL, f"seed {seed}, {path.name}"


@pytest.mark.parametrize("kind", [*KINDS, "writer", "probe", "author", "mixer"])
def test_a_torn_history_gives_no_verdict(tmp_path: Path, kind: str) -> None:
    folder, chance = unpack("current", tmp_path), random.Random(kind)
    path = chance.choice(sorted(folder.glob(f"history/{kind}-*.jsonl")))
    text = path.read_text()
    path.write_text(text[: -2 if kind == "crowd" else chance.randrange(len(text) // 4, len(text))])
    verdict = check(folder)
    assert verdict.word is Word.NO_VERDICT, verdict.reasons


@pytest.mark.usefixtures("empty_picture")
@pytest.mark.parametrize("release", ["0.4.0", "0.5.0"])
def test_a_run_of_an_earlier_release_is_reported_and_compared(tmp_path: Path, release: str) -> None:
    old, new = unpack(release, tmp_path / "old"), unpack(release, tmp_path / "new")
    assert CliRunner().invoke(cli, ["report", str(new)]).exit_code == 0
    before, after = (json.loads((folder / "report.json").read_text()) for folder in (old, new))
    for key in ("verdict", "reasons", "acknowledged", "findings", "receivers"):
        assert after[key] == before[key], key
    for was, now in zip(before["faults"], after["faults"], strict=True):
        gap_ms = max(*was["downtime_ms"].values(), was["crowd_ms"]["last"])  # version 2 has the gaps in this key
        assert now["net_gap_ms"] == pytest.approx(max(0, gap_ms - was["bare_ms"]), abs=1)
    names = [check["name"] for check in before["checks"]]
    assert [check["name"] for check in after["checks"]] == [*names, "no page is stale"]
    changed = [check for check in after["checks"] if check not in before["checks"]]
    assert [(check["title"], check["looked_at"], check["problem"]) for check in changed] == [  # they are not checked
        ("follows are linearizable, and timelines match them", "", ""),
        ("every target recovers, and no other process fails", "", ""),
        ("a page has every post that was acknowledged before it", "", ""),
    ]
    assert {fault["target"] for fault in after["faults"]} == {"leader", "router", "slave"}
    plan = read_plan(old / "report.json")
    assert plan == read_plan(old / "plan.json") == read_plan(new / "report.json")
    assert {(step.kind, step.target) for step in plan.steps} <= FAULTS.keys()
    refusal = CliRunner().invoke(cli, ["compare", str(old), str(new)]).exception
    assert isinstance(refusal, CannotRun)
    assert f"`sns-chaos report {old}`" in str(refusal)
    assert CliRunner().invoke(cli, ["report", str(old)]).exit_code == 0
    compared = CliRunner().invoke(cli, ["compare", str(old), str(new)])
    assert compared.exit_code == 0, compared.output
    assert "router" in compared.output
