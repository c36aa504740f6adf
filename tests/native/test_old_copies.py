"""The disk of one of three members is put back from a copy, after it and the leader alone have stored a write.

The leader is then the *holder*: the only member that still has the write (native/member/src/rollback.rs).
"""

import shutil
import signal
from pathlib import Path

import pytest
import raftnode
from nodes import Member, Process, free_addresses, leader, running, until

UNHURRIED, NO_ELECTION = {"election": 1000}, {"election": 600_000}  # ms


@pytest.fixture
def peers(tmp_path: Path) -> dict[int, str]:
    peers = free_addresses(3)
    for node in peers:
        raftnode.found(str(tmp_path / str(node)), list(peers))
    return peers


def lose_a_write(folder: Path, peers: dict[int, str]) -> tuple[int, int, int]:
    """Return the holder, the index of the write, and the member with the copy. Member 1 was away."""
    with running(*(Member(folder, node, peers, durations_ms=UNHURRIED) for node in (2, 3))) as members:
        holder = leader(members)
        (rolled_back,) = (member for member in members if member is not holder)
        holder.node.propose([b"old"])
        until(lambda: b"old" in rolled_back.commands, members)
        shutil.copytree(folder / str(rolled_back.id), folder / "copy")
        holder.node.propose([b"acknowledged"])
        until(lambda: b"acknowledged" in holder.commands, members)
        holder.read()  # if leadership has moved, this takes a heartbeat, in which the new leader confirms the write
    shutil.rmtree(folder / str(rolled_back.id))
    (folder / "copy").rename(folder / str(rolled_back.id))
    return holder.id, holder.applied, rolled_back.id


def test_a_leader_that_has_restarted_refuses_the_copy(tmp_path: Path, peers: dict[int, str]) -> None:
    holder, _, rolled_back = lose_a_write(tmp_path, peers)
    nodes = (holder, rolled_back)
    with running(*(Member(tmp_path, node, peers, 2, durations_ms=NO_ELECTION) for node in nodes)) as both:
        until(lambda: both[1].of(raftnode.RolledBack), both)
        assert both[1].of(raftnode.RolledBack)[0].peer == holder


def test_a_member_stops_if_the_others_have_continued_without_its_write(tmp_path: Path, peers: dict[int, str]) -> None:
    holder, applied, rolled_back = lose_a_write(tmp_path, peers)
    with running(Member(tmp_path, 1, peers), Member(tmp_path, rolled_back, peers, 2)) as others:
        others[0].node.propose([b"new"])
        until(lambda: all(other.commands == [b"old", b"new"] for other in others), others)
    # With its next start, the copy has a later term, and is not refused.
    with running(Member(tmp_path, 1, peers, 2), Member(tmp_path, rolled_back, peers, 3)) as others:
        leader(others)
        returned = Process(tmp_path, holder, peers, 2, applied=applied)
        try:
            assert returned.ended() == -signal.SIGABRT
        finally:
            returned.kill()
    with pytest.raises(raftnode.Unusable, match=r"lacks entry \d+, which this master has applied.*sns backup"):
        Member(tmp_path, holder, peers, 3, applied=applied)
