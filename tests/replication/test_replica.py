"""The asyncio interface of the native member, tested with real members."""

import asyncio
import contextvars
import time
from contextlib import closing
from pathlib import Path

import pytest

from tests.replication.cluster import running
from tests.waiting import until
from tinysns.domain.writes import Command, Follow, Login, Outcome, Post
from tinysns.replication.interface import Overloaded
from tinysns.storage.lookups import Lookups
from tinysns.storage.schema import connect


async def test_commands_of_one_turn_are_proposed_together_and_in_order(tmp_path: Path) -> None:
    async with running(tmp_path, election_ms=1500) as cluster:
        leader = await cluster.settled()
        await leader.write(5, 1, Login("ann"))
        before = leader.replica.status()
        answers = [leader.replica.submit(Command(5, n, Post("ann", (str(n),)))) for n in range(2, 60)]
        positions = [(await answer).position for answer in answers]
        assert positions == sorted(positions)
        assert positions[-1] >> 16 == positions[0] >> 16, "all of them are one entry"
        after = leader.replica.status()
        assert after.local - before.local == len(answers)
        assert after.fsyncs - before.fsyncs <= 2


async def test_an_answered_write_reaches_the_file_without_a_query_or_checkpoint(tmp_path: Path) -> None:
    async with running(tmp_path) as cluster:
        leader = await cluster.settled()
        await leader.tasks.stop()  # no more checkpoints
        await leader.write(5, 1, Login("ann"))
        with closing(connect(leader.state.database(), read_only=True)) as other:
            await until(lambda: other.execute("SELECT name FROM users").fetchall() == [("ann",)], "a commit")


async def test_a_command_has_no_task(tmp_path: Path) -> None:
    # Callbacks inherit this from the commands. The members' own work, which starts tasks at any time, does not.
    is_for_command, started = contextvars.ContextVar("is_for_command", default=False), list[object]()

    def start_task(loop, work, **options):
        if is_for_command.get():
            started.append(work)
        return asyncio.Task(work, loop=loop, **options)

    async with running(tmp_path) as cluster:
        leader = await cluster.settled()
        asyncio.get_running_loop().set_task_factory(start_task)
        is_for_command.set(True)
        answers = await asyncio.gather(*(leader.replica.submit(Command(5, n, Login(f"user{n}"))) for n in range(1, 50)))
        assert {answer.outcome for answer in answers} == {Outcome.DONE}
        assert started == []


async def test_a_second_submit_of_a_command_waits_for_the_same_answer(tmp_path: Path) -> None:
    async with running(tmp_path) as cluster:
        leader = await cluster.settled()
        first, second, other = (leader.replica.submit(Command(5, 1, Login("ann"))) for _ in range(3))
        other.cancel()
        assert await first == await second
        assert (await leader.write(5, 1, Login("ann"))) == await first


async def test_a_gap_is_closed_here_when_its_beginning_comes_later(tmp_path: Path) -> None:
    async with running(tmp_path) as cluster:
        leader = await cluster.settled()
        await leader.write(5, 1, Login("ann"))
        later = leader.replica.submit(Command(5, 3, Post("ann", ("later",))))
        earlier = leader.replica.submit(Command(5, 2, Post("ann", ("earlier",))))
        assert (await earlier).outcome is (await later).outcome is Outcome.DONE
        assert (await earlier).position < (await later).position
        answer = await leader.write(5, 9, Post("ann", ("nobody holds what is before it",)))
        assert (answer.outcome, answer.expected) == (Outcome.GAP, 4)


async def test_an_overload_is_refused_definitely_and_leaves_no_trace(tmp_path: Path) -> None:
    async with running(tmp_path) as cluster:
        leader = await cluster.settled()
        await leader.write(5, 1, Login("ann"))
        for member in [m for m in cluster.alive if m is not leader]:
            await member.kill()
        text = "x" * 60_000
        answers = []
        for number in range(2, 200):  # each turn brings a megabyte that is never committed
            answers.append(leader.replica.submit(Command(5, number, Post("ann", (text,) * 17))))
            await asyncio.sleep(0)
            if answers[-1].done():
                break
        with pytest.raises(Overloaded, match=r"h[123]: too many writes are pending"):
            await answers[-1]
        assert 50 < len(answers) < 80
        for answer in answers:
            answer.cancel() or answer.exception()
        assert (5, len(answers) + 1) not in leader.replica._pending


async def test_the_settings_decide_how_many_posts_are_kept(tmp_path: Path) -> None:
    async with running(tmp_path, retention_posts=2) as cluster:
        member = await cluster.settled()
        await until(lambda: not member.state.needs_expiry(2), "the limit is in force")
        writes = (Login("ann"), Login("bob"), Follow("bob", "ann"), *(Post("ann", (text,)) for text in "abcde"))
        for number, write in enumerate(writes, 1):
            await member.write(5, number, write)
        lookups = Lookups(member.state)
        assert [post.text for post in lookups.timeline("bob", 0, 10).posts] == ["c", "d", "e"]
        lookups.close()


async def test_a_blocked_event_loop_causes_no_false_problem(tmp_path: Path) -> None:
    async with running(tmp_path, is_patient=False, election_ms=200, heartbeat_ms=50) as cluster:
        leader = await cluster.settled()
        other = next(m for m in cluster.alive if m is not leader)
        leader.native.transfer()
        time.sleep(1.5)  # noqa: ASYNC251  # it is that of all members, and longer than any of their durations
        await asyncio.sleep(0)
        await cluster.settled()
        assert not any(m.replica.problem for m in cluster.alive)
        other.set_patience(True)  # a busy machine can cause a real election from here on
        await other.write(5, 1, Login("ann"))


async def test_a_peer_that_died_is_lost_until_it_is_back(tmp_path: Path) -> None:
    async with running(tmp_path, election_ms=1500) as cluster:  # a leader that is late also counts as lost
        leader = await cluster.settled()
        other = next(m for m in cluster.alive if m is not leader)
        assert not other.replica.lost_peers
        await leader.kill()
        await until(lambda: other.replica.lost_peers == {leader.node: 1}, "its link has ended")
        await leader.start()
        await cluster.settled()
        assert not other.replica.lost_peers
