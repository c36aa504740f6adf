"""A stand-in for consensus, which has its own tests. It loses, delays and repeats commands as far as Raft may."""

import asyncio
import random
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from typing import TYPE_CHECKING
from unittest import mock

from tests.client.model import Model
from tests.service.support import LocalSubmitter, Log
from tests.storage.logs import Entry, item_entry
from tinysns.domain import levels
from tinysns.domain.names import Refused
from tinysns.domain.writes import PROBE, Answer, Command, Deletion, Effect
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.rpc.call_id import random_session
from tinysns.runtime.tasks import Tasks
from tinysns.storage.ticks import Tick, Ticks

if TYPE_CHECKING:
    from tests.client.masters import Master

FAULTS = ("lose the command", "repeat the command", "lose the answer", "refuse", "be full", "be late")
LATE_SECONDS = 0.05


class CheckedLog(Log):
    """The model applies each entry at once. Every master must later give the same answers."""

    def __init__(self, rng: random.Random, level: int) -> None:
        super().__init__(rng)
        self.model = Model(level)
        self.clock_ns = 1  # of the leader
        self.commands: list[Command] = []
        self.answers: dict[int, list[Answer]] = {}  # of the model, by log index
        self.expiries: dict[int, AbstractContextManager] = {}  # each makes sessions expire with the entry at its index
        self._ticks = 0

    def commit(self, *commands: Command) -> None:
        super().commit(*commands)
        self.commands += commands
        self.answers[self.last_index] = self.model.apply(*commands)

    def _time_unix_ns(self) -> int:
        return self.clock_ns

    def commit_item(self, deletion: Deletion) -> None:
        self._add(item_entry(self.last_index + 1, deletion))
        self.answers[self.last_index] = self.model.apply()
        self.model.delete(deletion)

    def pass_minutes(self, count: int) -> None:
        """The model forgets nothing here, so a run must stay within a day."""
        numbers, self._ticks = range(self._ticks + 1, self._ticks + count + 1), self._ticks + count
        self._add((self.last_index + 1, b"".join(item_entry(0, Tick(number))[1] for number in numbers)))
        self.answers[self.last_index] = self.model.apply()

    def forget_sessions(self, *, long_ago: bool = False) -> None:
        """Let all sessions expire. `long_ago`: so that nobody knows what has become of a write in flight."""
        self.commit(Command(random_session(), 1, PROBE, since=self.last_index + 1))
        self.model.forget_sessions(self.last_index + long_ago)
        if self.model.level < levels.WHOLE_DAY:
            self.expiries[self.last_index] = mock.patch("tinysns.storage.session_limit.MAX_SESSIONS", int(not long_ago))
            return
        self.pass_minutes(1)
        add, index = Ticks.add, self.model.forgotten_index
        self.expiries[self.last_index] = mock.patch.object(Ticks, "add", lambda *all_of: add(*all_of) or index)


class Submitter(LocalSubmitter):
    """Obeys the switches of its master. `Cluster.fault` decides what happens to each command: one of FAULTS."""

    def __init__(self, master: "Master", tasks: Tasks) -> None:
        self._master, self._cluster, self._tasks = master, master.cluster, tasks
        super().__init__(self._cluster.log, master.state, self._cluster.random)
        self._is_late = False
        self.wake()

    def submit(self, command: Command) -> asyncio.Future[Answer]:
        texts = getattr(command.write, "texts", ())
        if self._cluster.invalid_text in texts:
            raise Refused("that text is not wanted here")
        return super().submit(command._replace(since=command.since or max(1, self.applied_index)))

    def propose(self, deletion: Deletion) -> None:
        self._tasks.start("propose", self._carry_item(deletion))

    async def read_barrier(self) -> None:
        await self._master.has_quorum.wait()
        await super().read_barrier()

    def _propose(self, command: Command) -> None:
        self._tasks.start("propose", self._carry(command))

    async def _carry_item(self, deletion: Deletion) -> None:
        await self._master.has_quorum.wait()
        self._log.commit_item(deletion)

    async def _carry(self, command: Command) -> None:
        await self._master.takes_writes.wait()
        await self._master.has_quorum.wait()
        name, lost_contact = (command.session, command.number), NotServing("no contact with a leader")
        match self._cluster.fault():
            case "refuse":
                self._cluster.refused += 1
                return self._pending.refuse([name], lost_contact)
            case "be full":
                return self._pending.refuse([name], Overloaded("too many writes are pending"))
            case "lose the command":  # later ones overtake it, before it is proposed again
                self._cluster.lost += 1
                await asyncio.sleep(LATE_SECONDS)
            case "repeat the command":
                self._log.append(command)
                await asyncio.sleep(3 * self._rng.random())
            case "lose the answer":
                self._pending.fail_waiters(lost_contact)
            case "be late":
                self._is_late = True
        return self._log.append(command)

    async def _apply(self, entries: Sequence[Entry]) -> list[Effect]:
        if self._is_late or (self._cluster.unruly and self._rng.random() < 0.1):
            self._is_late = False
            await asyncio.sleep(LATE_SECONDS)
        await self._master.has_quorum.wait()
        effects = list[Effect]()
        for index, data in entries:
            with self._log.expiries.get(index, nullcontext()):
                new = self._state.apply([(index, data)], index, commit=False)
            assert [effect.answer for effect in new] == self._log.answers[index], f"the model differs from {new}"
            effects += map(self._as_told, new)
        return effects

    def _as_told(self, effect: Effect) -> Effect:
        if self._cluster.newer_text in getattr(effect.command.write, "texts", ()):
            return effect._replace(answer=replace(effect.answer, outcome=99))
        return effect
