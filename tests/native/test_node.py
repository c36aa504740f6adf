"""Members with threads of their own, over real links and disks: in one process, and in processes that are killed."""

import contextlib
import signal
import socket
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import raftnode
from nodes import Member, Process, free_addresses, leader, leading, running, until

from tests import certificates
from tests.waiting import wait_until

pytestmark = pytest.mark.cluster

# In ms. A busy machine can keep a leader waiting, and can stall its disk for seconds. It would then rightly hand over.
PATIENT_WITH_DISKS = {"disk_stall": 60_000}
UNHURRIED = {"election": 1000} | PATIENT_WITH_DISKS


def found(folder: Path, peers: dict[int, str]) -> None:
    for node in peers:
        raftnode.found(str(folder / str(node)), list(peers))


def authority(folder: Path, peers: dict[int, str]) -> str:
    """Certificates for these."""
    certificates.make(folder / "tls", *(f"h{node}.master" for node in peers))
    return str(folder / "tls")


@pytest.fixture
def peers(tmp_path: Path) -> dict[int, str]:
    """Three founded members."""
    peers = free_addresses(3)
    found(tmp_path, peers)
    return peers


@contextlib.contextmanager
def three(folder: Path, peers: dict[int, str], **more: Any) -> Iterator[list[Member]]:
    with running(*(Member(folder, node, peers, **more) for node in peers)) as members:
        yield members


# -- proposals and reads -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("encrypted", [False, True])
def test_proposals_of_all_members_reach_all_in_one_order(
    tmp_path: Path, peers: dict[int, str], encrypted: bool
) -> None:
    with three(tmp_path, peers, authority=authority(tmp_path, peers) if encrypted else None) as members:
        leader(members)
        for number in range(100):
            for member in members:
                member.node.propose([b"%d-%d" % (member.id, number)])
        until(lambda: all(len(member.commands) == 300 for member in members), members)
        assert members[0].commands == members[1].commands == members[2].commands
        for member in members:  # each in the order in which it was proposed
            own = [command for command in members[0].commands if command.startswith(b"%d-" % member.id)]
            assert own == [b"%d-%d" % (member.id, number) for number in range(100)]


def test_proposals_before_there_is_a_leader_wait_for_one(tmp_path: Path, peers: dict[int, str]) -> None:
    with three(tmp_path, peers) as members:
        members[2].node.propose([b"early"])
        until(lambda: all(member.commands == [b"early"] for member in members), members)


def test_a_read_sees_earlier_writes(tmp_path: Path, peers: dict[int, str]) -> None:
    with three(tmp_path, peers) as members:
        leader(members)
        for number, writer in enumerate(members, 1):
            writer.node.propose([b"%d" % number])
            until(lambda: len(writer.commands) == number, members)  # noqa: B023
            for member in members:
                ticket = member.node.read_index()
                until(lambda: ticket in member.reads, members)  # noqa: B023
                assert member.reads[ticket] >= writer.applied
                until(lambda: member.applied >= member.reads[ticket], members)  # noqa: B023
                assert len(member.commands) == number


def test_leadership_is_handed_over(tmp_path: Path, peers: dict[int, str]) -> None:
    with three(tmp_path, peers, durations_ms=UNHURRIED) as members:
        old = leader(members)
        until(lambda: len({contact.peer for contact in old.of(raftnode.Contact) if contact.up}) == 2, members)
        old.node.transfer()
        until(lambda: not old.leads, members)
        assert leader(members) is not old


def test_an_election_is_reported_with_its_cause_and_its_first_commit(tmp_path: Path, peers: dict[int, str]) -> None:
    with three(tmp_path, peers, durations_ms=UNHURRIED) as members:
        old = leader(members)
        began_at, lost_term = time.time(), old.view[2]
        old.node.stop()
        survivors = [member for member in members if member is not old]
        new = leader(survivors)
        until(lambda: new.of(raftnode.FirstCommit), survivors)
        elected, commit = new.of(raftnode.Elected)[-1], new.of(raftnode.FirstCommit)[-1]
        assert (elected.leader, elected.term, elected.here) == (new.id, new.view[2], True)
        assert commit.term == elected.term
        assert began_at - 0.001 < elected.at <= commit.at < time.time() + 0.001
        losses = [event for member in survivors for event in member.of(raftnode.Elected) if event.lost]
        assert {(event.lost, event.lost_term) for event in losses} == {(old.id, lost_term)}
        assert all(began_at < event.at - event.asked_ms / 1000 + 0.001 for event in losses)


def test_an_overload_is_refused_at_once_and_has_no_effect(tmp_path: Path, peers: dict[int, str]) -> None:
    with running(Member(tmp_path, 1, peers)) as (alone,):  # no quorum: everything waits
        megabyte = bytes(1 << 20)
        taken = 0
        with contextlib.suppress(raftnode.Overloaded):
            while taken < 100:
                alone.node.propose([megabyte])
                taken += 1
        assert 60 <= taken < 64
        with pytest.raises(raftnode.Overloaded, match="too many writes are pending"):
            alone.node.propose([megabyte])
        until(lambda: alone.node.status().pending == taken, [alone])
        with pytest.raises(raftnode.Overloaded):
            alone.node.propose([b"small"] * 100_000)
        alone.node.propose([b"small"])
        with pytest.raises(ValueError, match="a command has 1048577 bytes; the limit is 1048576"):
            alone.node.propose([b"small", megabyte + b"x"])


def test_entries_that_python_does_not_take_arrive_later_and_complete(tmp_path: Path, peers: dict[int, str]) -> None:
    with three(tmp_path, peers) as members:
        leads = leader(members)
        idle = next(member for member in members if not member.leads)
        others = [member for member in members if member is not idle]
        commands = [b"%04d" % number * 25_000 for number in range(480)]  # 48 MB; 32 are kept in memory
        for start in range(0, 480, 48):
            leads.node.propose(commands[start : start + 48])
            until(lambda: len(leads.commands) == start + 48, others)  # noqa: B023
        until(lambda: idle.node.status().handed_out >= leads.applied, others)
        until(lambda: len(idle.commands) == 480, members)
        assert idle.commands == leads.commands == commands
        assert max(sum(len(data) for _, data in batch.entries) for batch in idle.batches) < 5 << 20


def test_entries_of_others_may_wait_before_python_is_woken(tmp_path: Path, peers: dict[int, str]) -> None:
    with three(tmp_path, peers, durations_ms=UNHURRIED) as members:
        leads = leader(members)
        lazy = next(member for member in members if not member.leads)
        others = [member for member in members if member is not lazy]
        lazy.node.lazy(60_000)
        lazy.pump()
        wakes = lazy.node.status().wakes
        leads.node.propose([b"of another one"])
        until(lambda: lazy.node.status().handed_out >= leads.applied and leads.commands, others)
        assert lazy.node.status().wakes == wakes
        lazy.node.propose([b"its own"])
        until(lambda: len(lazy.commands) == 2, members)


# -- starting ----------------------------------------------------------------------------------------------------------


def test_a_member_is_created_only_once(tmp_path: Path) -> None:
    peers = free_addresses(1)
    log = str(tmp_path / "1")
    raftnode.found(log, [1])
    raftnode.found(log, [1])  # the rest of a founding that was interrupted
    with pytest.raises(raftnode.Unusable, match=r"in use already: voters \[1\]"):
        raftnode.found(log, [1, 2])
    with running(Member(tmp_path, 1, peers)) as (alone,):
        leader([alone])
        with pytest.raises(raftnode.InUse, match="another process, or another node of this one"):
            raftnode.found(log, [1])
        with pytest.raises(raftnode.InUse):
            Member(tmp_path, 1, peers)
    with pytest.raises(raftnode.Unusable, match="a member is created only once"):
        raftnode.found(log, [1])


def test_a_log_that_was_never_created_is_not_opened(tmp_path: Path) -> None:
    with pytest.raises(raftnode.Unusable, match="never created, or was lost"):
        Member(tmp_path, 1, free_addresses(1))


def test_a_state_that_the_log_does_not_reach_is_refused(tmp_path: Path) -> None:
    peers = free_addresses(1)
    raftnode.found(str(tmp_path / "1"), [1])
    with pytest.raises(raftnode.Unusable, match="the log ends at 1 but the state had applied 50"):
        Member(tmp_path, 1, peers, applied=50)


def test_an_address_in_use_is_reported(tmp_path: Path, peers: dict[int, str]) -> None:
    host, port = peers[1].split(":")
    with socket.create_server((host, int(port))), pytest.raises(raftnode.CannotListen, match=peers[1]):
        Member(tmp_path, 1, peers)


@pytest.mark.parametrize(
    ("wrong", "sentence"),
    [
        ({"durations_ms": {"heartbeats": 1}}, "there is no duration 'heartbeats'"),
        ({"durations_ms": {"heartbeat": 10_000}}, "heartbeat"),
        ({"stuck_seconds": -1}, "stuck_seconds"),
        ({"incarnation": 0}, "an incarnation is"),
        ({"file_mb": 64, "keep_mb": 16}, "keep_mb"),
    ],
)
def test_settings_that_cannot_work_are_refused(
    tmp_path: Path, peers: dict[int, str], wrong: dict[str, Any], sentence: str
) -> None:
    with pytest.raises(ValueError, match=sentence):
        Member(tmp_path, 1, peers, **wrong)


def test_unusable_certificates_are_reported(tmp_path: Path, peers: dict[int, str]) -> None:
    folder = authority(tmp_path, peers)
    (tmp_path / "tls" / "h1.master.pem").write_text("none")
    with pytest.raises(ValueError, match=r"h1\.master\.pem cannot be used for TLS: there is no certificate in it"):
        Member(tmp_path, 1, peers, authority=folder)


# -- members that are behind -------------------------------------------------------------------------------------------


def test_a_returning_member_catches_up_from_the_log(tmp_path: Path, peers: dict[int, str]) -> None:
    with running(Member(tmp_path, 1, peers), Member(tmp_path, 2, peers)) as members:
        leads = leader(members)
        commands = [b"%04d" % number * 25_000 for number in range(240)]  # 24 MB; 16 are kept in memory
        leads.node.propose(commands)
        until(lambda: all(len(member.commands) == 240 for member in members), members)
        with running(Member(tmp_path, 3, peers)) as (late,):
            until(lambda: len(late.commands) == 240, [*members, late])
            assert late.commands == commands


def test_a_member_behind_the_start_of_all_logs_needs_a_snapshot(tmp_path: Path, peers: dict[int, str]) -> None:
    with running(*(Member(tmp_path, node, peers, durations_ms=UNHURRIED) for node in (1, 2))) as members:
        leads = leader(members)
        for number in range(50):
            leads.node.propose([b"%d" % number])
            until(lambda: all(len(member.commands) == number + 1 for member in members), members)  # noqa: B023
        for member in members:
            member.node.compact(member.applied, keep=0)
        until(lambda: all(member.node.status().first == member.applied + 1 for member in members), members)
        with running(Member(tmp_path, 3, peers)) as (late,):
            until(lambda: late.of(raftnode.StateWanted), [*members, late])
            wanted = late.of(raftnode.StateWanted)[-1].index
            assert wanted <= leads.applied
            late.commands, late.applied = list(leads.commands), leads.applied
            late.node.installed(leads.applied)
            leads.node.propose([b"after"])
            until(lambda: len(late.commands) == len(leads.commands) == 51, [*members, late])
            assert late.commands == leads.commands
        with running(Member(tmp_path, 3, peers, incarnation=2, applied=late.applied)) as (again,):
            again.commands = list(late.commands)
            leads.node.propose([b"once more"])
            until(lambda: again.commands == leads.commands and len(again.commands) == 52, [*members, again])


# -- processes ---------------------------------------------------------------------------------------------------------


@contextlib.contextmanager
def processes(folder: Path, count: int, **more: Any) -> Iterator[list[Process]]:
    peers = free_addresses(count)
    found(folder, peers)
    members = [Process(folder, node, peers, **more) for node in peers]
    try:
        leading(members)
        yield members
    finally:
        for member in members:
            member.kill()


def has(member: Process, commands: list[str]) -> bool:
    return member.ask(commands=True)["commands"] == commands


@pytest.mark.parametrize(("count", "encrypted"), [(3, False), (4, True)])
def test_a_killed_leader_is_replaced_and_comes_back(tmp_path: Path, count: int, encrypted: bool) -> None:
    peers = free_addresses(count)
    found(tmp_path, peers)
    more = {"authority": authority(tmp_path, peers)} if encrypted else {}
    members = {node: Process(tmp_path, node, peers, **more) for node in peers}
    try:
        expected: list[str] = []
        for kill in range(3):
            leads = leading(list(members.values()))
            survivor = next(member for member in members.values() if member is not leads)
            for writer, name in ((leads, "leader"), (survivor, "survivor")):
                expected.append(f"{kill}-{name}")
                writer.ask(propose=[expected[-1]])
                wait_until(lambda: all(has(member, expected) for member in members.values()))
            leads.kill()
            expected.append(f"{kill}-meanwhile")
            survivor.ask(propose=[expected[-1]])
            wait_until(lambda: has(survivor, expected))  # noqa: B023
            members[leads.id] = Process(tmp_path, leads.id, peers, incarnation=kill + 2, **more)
            wait_until(lambda: all(has(member, expected) for member in members.values()))
    finally:
        for member in members.values():
            member.kill()


def test_a_leader_whose_python_pauses_keeps_leading(tmp_path: Path) -> None:
    with processes(tmp_path, 3, durations_ms=UNHURRIED) as members:
        leads = leading(members)
        others = [member for member in members if member is not leads]
        term = leads.ask()["term"]
        leads.tell(compute=2)
        until_then = time.monotonic() + 1.5
        expected = []
        while time.monotonic() < until_then:
            expected.append(str(len(expected)))
            others[0].ask(propose=[expected[-1]])
            wait_until(lambda: all(has(member, expected) for member in others))
        leads.answer()
        wait_until(lambda: has(leads, expected))
        assert leading(members) is leads
        assert {member.ask()["term"] for member in members} == {term}


@pytest.mark.parametrize(("how", "stuck_seconds"), [("compute", 0.5), ("stand_still", 3600)])
def test_a_leader_whose_python_is_stuck_hands_over(tmp_path: Path, how: str, stuck_seconds: float) -> None:
    with processes(tmp_path, 3, stuck_seconds=stuck_seconds) as members:
        leads = leading(members)
        others = [member for member in members if member is not leads]
        leads.tell(**{how: 300})
        others[0].ask(propose=["something that it ought to take"])
        wait_until(lambda: others[0].ask()["leader"] not in (0, leads.id))


def test_a_resumed_follower_does_not_disturb_the_cluster(tmp_path: Path) -> None:
    with processes(tmp_path, 3, durations_ms=UNHURRIED) as members:
        leads = leading(members)
        others = [member for member in members if member is not leads]
        term = leads.ask()["term"]
        others[0].signal(signal.SIGSTOP)
        time.sleep(2.5)  # the fault: longer than any election timeout
        leads.ask(propose=["meanwhile"])
        wait_until(lambda: has(leads, ["meanwhile"]))
        others[0].signal(signal.SIGCONT)
        wait_until(lambda: has(others[0], ["meanwhile"]))
        assert {member.ask()["term"] for member in members} == {term}


def test_a_stopped_leader_is_replaced_and_follows_when_it_goes_on(tmp_path: Path) -> None:
    with processes(tmp_path, 3) as members:
        leads = leading(members)
        others = [member for member in members if member is not leads]
        leads.signal(signal.SIGSTOP)
        others[0].ask(propose=["meanwhile"])
        wait_until(lambda: all(has(member, ["meanwhile"]) for member in others))
        wait_until(lambda: others[0].ask()["leader"] not in (0, leads.id))
        leads.signal(signal.SIGCONT)
        wait_until(lambda: has(leads, ["meanwhile"]))
        leading(members)  # they agree again


@pytest.mark.parametrize("timeout", ["election", "suspect"])
def test_a_raised_timeout_covers_a_hang_of_the_leader(tmp_path: Path, timeout: str) -> None:
    with processes(tmp_path, 3, durations_ms={timeout: 6000} | PATIENT_WITH_DISKS) as members:
        leads = leading(members)
        term = leads.ask()["term"]
        leads.signal(signal.SIGSTOP)
        time.sleep(1.5)  # the fault: longer than any timeout is by default
        leads.signal(signal.SIGCONT)
        leads.ask(propose=["afterwards"])
        wait_until(lambda: all(has(member, ["afterwards"]) for member in members))
        assert {member.ask()["term"] for member in members} == {term}


def contact_with_first(member: Member) -> raftnode.Contact:
    return [contact for contact in member.of(raftnode.Contact) if contact.peer == 1][-1]


@contextlib.contextmanager
def paused_leader(folder: Path, *voters: int) -> Iterator[tuple[Process, list[Member]]]:
    """Yield a stopped leader of three, and those of its voters that run. Only its own timeout of Raft ever ends."""
    peers = free_addresses(3)
    found(folder, peers)
    durations_ms = {"election": 2000, "election_per_rank": 600_000, "silence": 600_000, "suspect": 80}
    first = Process(folder, 1, peers, durations_ms=durations_ms)
    try:
        with running(*(Member(folder, node, peers, durations_ms=durations_ms) for node in voters)) as others:
            until(lambda: all(member.view[1] == 1 for member in others), others)
            first.signal(signal.SIGSTOP)
            yield first, others
    finally:
        first.kill()


@pytest.mark.parametrize("voter", [2, 3])
def test_a_voter_reports_a_silent_leader_and_its_return(tmp_path: Path, voter: int) -> None:
    """The voter is alone, so no new leader can end its watch first."""
    with paused_leader(tmp_path, voter) as (first, others):
        until(lambda: contact_with_first(others[0]).silent, others)
        first.signal(signal.SIGCONT)
        until(lambda: contact_with_first(others[0]).up, others)


def test_a_silent_leader_is_replaced_without_rafts_timeout_or_a_closed_link(tmp_path: Path) -> None:
    with paused_leader(tmp_path, 2, 3) as (first, others):
        until(lambda: any(member.leads for member in others), others)
        until(lambda: any(contact_with_first(member).silent for member in others), others)
        first.signal(signal.SIGCONT)
        until(lambda: all(contact_with_first(member).up for member in others), others)


def test_a_damaged_entry_that_a_follower_needs_is_explained_by_the_next_start(tmp_path: Path) -> None:
    peers = free_addresses(3)
    found(tmp_path, peers)
    with contextlib.ExitStack() as ends:

        def start(node: int, incarnation: int, **more: Any) -> Process:
            ends.callback((member := Process(tmp_path, node, peers, incarnation, **more)).kill)
            return member

        def store(members: list[Process], *commands: str) -> int:
            for command in commands:
                stored = members[0].ask()["applied"]
                members[0].ask(propose=[command])
                wait_until(lambda: all(member.ask()["applied"] > stored for member in members))  # noqa: B023
            return int(members[0].ask()["applied"])

        members = [start(node, 1) for node in peers]
        leading(members)
        store(members, *map(str, range(20)))
        members.pop().kill()
        leading(members)
        last = store(members, "before", "it rots", *map(str, range(10)))
        for member in members:  # the one that was killed is behind, but not behind the log's beginning
            member.ask(compact=14)
            wait_until(lambda: member.ask()["first"] > 2)  # noqa: B023
        last = store(members, "after")  # it is on both disks, so what was written before is there, too
        for member in members:
            member.kill()
            (log,) = (tmp_path / str(member.id)).glob("*.raftlog")
            log.write_bytes(log.read_bytes().replace(b"it rots", b"it rotz"))
        leads = leading([start(node, 2, applied=last) for node in (1, 2)])  # no start reads what the state has
        start(3, 2)
        assert leads.ended() == -signal.SIGABRT
        for incarnation in (3, 4):
            with pytest.raises(raftnode.Unusable, match=r"^the log is damaged: entry \d+ cannot be read"):
                Member(tmp_path, leads.id, peers, incarnation, applied=last)
