"""What the masters' events add to a wait: when the fault was noticed, and when there was a new leader."""

import json
import time
from pathlib import Path

import pytest
from msgspec import structs

from chaos.measures.downtime import Wait
from chaos.measures.phases import Steps, elections, steps
from chaos.records.journal import JournalEntry, read_journal
from chaos.runner.journals import fetch_journals
from tests.chaos.factories import MS
from tests.chaos.fake_hosts import HOSTS, FakeHosts
from tinysns.domain.events import Elected, Ended, Event

FROM_SYSTEMD = "Started Tiny SNS on h2: the slave"  # "SNS on h2:" resembles a level, a process and a logger
CURSORS = {host.name: "s=1;i=2" for host in HOSTS}
HOUR_NS = 3600 * 10**9
ELECTED = Elected(leader="h3", term=6, at=1.0, here=True, lost="h2", lost_term=5, lost_ms=6.0)


def test_a_wait_for_a_new_leader_has_three_steps() -> None:
    another = structs.replace(ELECTED, here=False, lost_ms=7.5)
    found = elections([JournalEntry(308 * MS, "h3", "", ELECTED), JournalEntry(309 * MS, "h4", "", another)])
    probe = [Wait(299 * MS, 312 * MS), Wait(313 * MS, 316 * MS)]
    assert steps(found[0], probe, 300 * MS, 300 * MS) == Steps(1.5, 8.0, 16.0)


@pytest.mark.parametrize("event", [None, Ended(kind="master", pid=7), structs.replace(ELECTED, here=False)])
def test_other_events_are_no_election(event: Event | None) -> None:
    assert elections([JournalEntry(308 * MS, "h3", "", event)]) == []


def test_an_election_counts_if_its_winner_was_killed_before_it_logged() -> None:
    seen = structs.replace(ELECTED, here=False)
    following = structs.replace(ELECTED, leader="h4", term=7, lost="h3", lost_term=6)
    lines = (310, "h1", seen), (309, "h4", seen), (400, "h4", following)
    found = elections(JournalEntry(ms * MS, host, "", event) for ms, host, event in lines)
    assert [(one.term, one.host, one.elected_ns) for one in found] == [(6, "h3", 309 * MS), (7, "h4", 400 * MS)]


class HourAhead(FakeHosts):
    """Hosts with another clock, and with a journal. A fault had set their clock back when they wrote some lines."""

    clock_ahead_ns = HOUR_NS

    def as_root(self, script: str, *, seconds: float = 60) -> str:
        now = time.time() + 3600
        elected = structs.replace(ELECTED, at=now - 0.1)  # the journal has it later
        assert "--after-cursor=s=1;i=2" in script
        lines = (  # boot, wall clock, monotonic clock, message
            ("this", now - 3600, 5, "INFO master tinysns.master.app: serving"),
            ("this", now, 5, FROM_SYSTEMD),
            ("earlier", now, 9000, list(b"ok\nTraceback \xff")),
            ("this", now, 5, f"INFO master tinysns.replication.replica: {elected}"),
        )
        keys = ("_BOOT_ID", "__REALTIME_TIMESTAMP", "__MONOTONIC_TIMESTAMP", "MESSAGE")
        rows = ((boot, f"{wall * 1e6:.0f}", f"{uptime * 1e6:.0f}", text) for boot, wall, uptime, text in lines)
        return "\n".join(
            (f"this {(now - 5) * 1e9:.0f}", *(json.dumps(dict(zip(keys, row, strict=True))) for row in rows))
        )


def test_journals_are_kept_by_the_clock_of_the_runner(tmp_path: Path) -> None:
    began_ns = time.monotonic_ns()
    assert list(fetch_journals(HourAhead(), began_ns, CURSORS, tmp_path)) == []
    ended_ns, journal = time.monotonic_ns(), read_journal(tmp_path)
    found = [said for said in journal if began_ns - HOUR_NS // 2 <= said.at_ns <= ended_ns + HOUR_NS // 2]
    assert {(said.host, said.text) for said in found if not said.event} == {
        (host.name, said) for host in HOSTS for said in ("master: serving", FROM_SYSTEMD, "ok")
    }
    assert [said.text for said in found if said.event] == [f"master: {ELECTED.sentence}"] * len(HOSTS)


def test_an_event_has_the_time_at_which_it_happened(tmp_path: Path) -> None:
    list(fetch_journals(HourAhead(), time.monotonic_ns(), CURSORS, tmp_path))
    lines = [said for said in read_journal(tmp_path) if said.host == "h1"]
    (elected,) = (said for said in lines if said.event)
    assert elected.at_ns == pytest.approx(lines[-1].at_ns - 100 * MS, abs=MS)
