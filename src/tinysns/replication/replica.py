"""One member of the consensus group, as the master uses it: submit writes, wait for reads, receive effects.

The consensus member itself is native (raftnode.Node), and has its own threads. This module connects it to asyncio. It
reads the node's events when the node's descriptor is readable, and it proposes all commands of one event loop turn
together.

Consensus does not run in Python, where a post would take 10 ms of processor time. Python also pauses, for example for
garbage collection, and such a pause must not depose a leader.
"""

import asyncio
import contextlib
import functools
import logging
import math
import re
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

import raftnode

from tinysns.domain import pace
from tinysns.domain.events import Elected, FirstCommit
from tinysns.domain.problems import Code, Problem
from tinysns.domain.writes import Answer, Command, Effect, Post, check_level, refused_post
from tinysns.replication import snapshot_fetcher
from tinysns.replication.applier import Applier, Compactor
from tinysns.replication.comparer import Comparer
from tinysns.replication.converter import Converter
from tinysns.replication.interface import Listener, NotServing, Overloaded, RolledBack
from tinysns.replication.own_data import OwnData
from tinysns.replication.pending import Name, Pending, Reads
from tinysns.replication.problems import Problems
from tinysns.replication.retention_limit import RetentionLimit
from tinysns.replication.scanner import Scanner
from tinysns.replication.survey import Survey
from tinysns.replication.ticker import propose_ticks
from tinysns.runtime.settings import MasterSettings
from tinysns.runtime.tasks import Tasks
from tinysns.storage.damage import Unreadable
from tinysns.storage.entries import LevelRise, encode_command, encode_item
from tinysns.storage.state import StateMachine
from tinysns.storage.ticks import Tick

log = logging.getLogger(__name__)

LAZY_MS = 20.0  # committed entries are batched for so long while no client here waits for them
TRANSFER_AGAIN_SECONDS = 0.1
PROPOSE_AGAIN_SECONDS = 0.05
# The limit of the commands that were submitted here and are not applied here yet. It takes effect if the state is
# slower than the log. A further write fails at once with RESOURCE_EXHAUSTED, and has no effect. The native member has a
# separate limit of 64 MiB for uncommitted commands.
MAX_PENDING_BYTES = 80 * 1024 * 1024
_MEMBER = re.compile(r"#(\d+)")  # "#2" in a note of the native member stands for the name of member 2


@dataclass(frozen=True, slots=True)
class View:
    """The leadership as this member knows it. `leader` is 0 while it knows no leader."""

    role: int = raftnode.FOLLOWER
    leader: int = 0
    term: int = 0

    @property
    def leads(self) -> bool:
        return self.role == raftnode.LEADER


class Replica:
    """The consensus member of this master. Implements interface.Submitter until `close`.

    Run `run` as a task. `crash` must end the process. `is_repaired`: this process has just replaced a corrupt database.
    """

    def __init__(
        self,
        settings: MasterSettings,
        cluster_id: str,
        node: raftnode.Node,
        state: StateMachine,
        crash: Callable[[BaseException], None],
        *,
        is_repaired: bool = False,
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._settings, self._cluster_id, self._crash = settings, cluster_id, crash
        self._node, self._state = node, state
        self._names = {member.node: member.name for member in settings.members}
        self._applier = Applier(node, state, self._applied, crash, self._locked)
        self._compactor = Compactor(settings, node, state, self._applier)
        self._problems = Problems(settings, node, self._reconsider, is_repaired=is_repaired)
        self.retention = RetentionLimit(settings, node, state)
        self.survey = Survey(settings, node, self.retention, self._problems, self._note_space)
        self.data = OwnData(settings, node, state, self._applier, self._problems, self.survey, self._reconsider)
        self._comparer = Comparer(settings, cluster_id, node, self.survey.peers, self.data, lambda: self.connected)
        self._scanner = Scanner(state, self._applier)
        self.converter = Converter(settings, cluster_id, node, state, self._applier, self.data.load_notes)
        self._reads = Reads(node.read_index)
        self._pending = Pending(self._reads.barrier, self._propose_again)
        self._new: list[Name] = []  # submitted in this event loop turn
        self._again: list[Name] = []  # to be proposed again
        self._proposing: asyncio.Handle | None = None
        self._listeners: list[Listener] = []
        self._visible = state.applied_index
        self._wanted_index = 0  # the least index of the snapshot to fetch; 0: none is needed
        self._contacts: dict[int, raftnode.Contact] = {}  # the last event of each peer
        self._aside = frozenset[int]()
        self._decisions: deque[asyncio.Future[raftnode.Decided]] = deque()  # one for each unanswered change of members
        self._change: asyncio.Future[None] | None = None
        self._unlogged: list[Elected | FirstCommit] = []
        self._has_seen_leader = False
        self._closed = False
        self._leads_since = -math.inf
        self._refusal = self._problems.refusal
        self.view = View()
        self.snapshots_installed = 0
        self.no_space = ""
        """Why this master refuses posts, although it serves; empty if it accepts them."""
        self._space = (False, "", "")  # the last state that `_note_space` has reported
        self._note_measurement()
        self.data.load_notes()
        node.lazy(LAZY_MS)
        self._loop.add_reader(node.fileno(), self._poll)

    # -- for services (interface.Submitter) ----------------------------------------------------------------------------

    def submit(self, command: Command) -> "asyncio.Future[Answer]":
        if refusal := self.problem:
            raise NotServing(refusal)
        check_level(command, self.level)
        name = command.session, command.number
        if name not in self._pending:
            is_post = isinstance(command.write, Post)
            if self.no_space and isinstance(command.write, Post):
                command = command._replace(write=refused_post(command.write, self.level))
            # The command cannot take effect before this index, even if a copy of it reaches the log late.
            since = command.since or max(1, self._visible)  # 0 would mean "unknown"; entry 1 is raft's own
            encoded = encode_command(command._replace(since=since, keep_posts=self.retention.keep_posts))
            if self._pending.size_bytes + len(encoded) > MAX_PENDING_BYTES:
                refused: asyncio.Future[Answer] = self._loop.create_future()
                refused.set_exception(Overloaded(f"{self._settings.name}: too many writes are pending"))
                return refused
            self._pending.add(name, encoded, is_post=is_post)
            self._new.append(name)
            self._propose_soon()
        return self._pending.wait(name)

    async def read_barrier(self) -> None:
        if self._refusal:
            raise NotServing(self._refusal.sentence)
        await self._reads.wait()

    async def make_way_for_checkpoint(self) -> None:
        await self._compactor.make_way()

    async def serving(self, *, writes: bool = False) -> None:
        while self._refusal or (writes and self.problem):
            if self._problems.stopping:
                raise NotServing(self._problems.stopping)
            await self.next_change()

    def add_listener(self, listener: Listener) -> None:
        self._listeners.append(listener)

    @property
    def applied_index(self) -> int:
        return self._visible

    @property
    def is_state_free(self) -> bool:
        return self._applier.may_write_on_loop

    @property
    def level(self) -> int:
        return self._state.level

    # -- for the master ------------------------------------------------------------------------------------------------

    @property
    def problem(self) -> str:
        """Why this member refuses clients, or should not be their first choice; empty if it is healthy."""
        if self._refusal:
            return self._refusal.sentence
        return "" if self.no_space else self._problems.disk

    @property
    def cause(self) -> Problem | None:
        """`problem`, or else `no_space`, as data."""
        return self._refusal or self._problems.lack_of_space

    @property
    def link_cause(self) -> Problem | None:
        return self._problems.unstable_link

    @property
    def is_aside(self) -> bool:
        """Whether this master refuses clients only because it is slower than the others."""
        return self._problems.is_only_aside

    @property
    def is_short(self) -> bool:
        """Whether this master is short of disk space."""
        return self._problems.is_short

    @property
    def disk_is_stalled(self) -> bool:
        """Whether a write to the log of this master hangs."""
        return self._problems.disk_is_stalled

    @property
    def connected(self) -> frozenset[int]:
        """The node ids of the peers that this member is linked to."""
        return frozenset(peer for peer, contact in self._contacts.items() if contact.up)

    @property
    def lost_peers(self) -> Mapping[int, int]:
        """The node id and last known incarnation of each current member that is unlinked, silent or aside.

        A member that is aside may hang, and be unable to send its own clients away. Readers close their links to each
        other, which is no loss.
        """
        lost = {peer: c.incarnation for peer, c in self._contacts.items() if not c.up or peer in self._aside}
        voters, learners = self._node.members() if lost else ([], [])
        members = voters + learners if self._settings.node in voters else voters
        return {peer: incarnation for peer, incarnation in lost.items() if peer in members}

    @property
    def slow_members(self) -> frozenset[int]:
        """The node ids of the members that are aside, and of a leader that is silent with its link open."""
        return self._aside | {peer for peer, contact in self._contacts.items() if contact.silent}

    @property
    def has_other_voters(self) -> bool:
        return bool(set(self._node.members()[0]) - {self._settings.node})

    @property
    def leading_seconds(self) -> float:
        """How long this member has been the leader; infinite if it is not."""
        return self._loop.time() - self._leads_since if self.view.leads else math.inf

    def propose(self, item: LevelRise | Tick) -> None:
        """Put an item into the log, without waiting for it. Raise NotServing or Overloaded."""
        if refusal := self.problem:
            raise NotServing(refusal)
        try:
            self._node.propose([encode_item(item)])
        except raftnode.Overloaded as e:
            raise Overloaded(f"{self._settings.name}: {e}") from None

    def change_member(self, what: str, node: int) -> "asyncio.Future[raftnode.Decided]":
        """Ask the native member for a change (raftnode.Node.change), and return a future for its decision."""
        self._node.change(what, node)
        self._decisions.append(self._loop.create_future())
        return asyncio.shield(self._decisions[-1])

    def with_names(self, text: str) -> str:
        """Replace the node ids in a sentence of the native member with names."""
        return _MEMBER.sub(lambda found: self._name(int(found[1])), text)

    def status(self) -> raftnode.Status:
        """Return the log indexes and counters of the native member."""
        return self._node.status()

    def next_change(self) -> "asyncio.Future[None]":
        """Return a future for the next change of the leader, of a problem or of a link."""
        if self._change is None:
            self._change = self._loop.create_future()
        return asyncio.shield(self._change)

    def watched(self, has_timelines: bool) -> None:
        """Deliver committed entries at once while timelines are open here. Otherwise, batch them (LAZY_MS)."""
        self._node.lazy(0.0 if has_timelines else LAZY_MS)

    async def transfer_leadership(self, deadline_seconds: float) -> View:
        """Transfer leadership to the best other member. Return the new leadership.

        Raise TimeoutError if no member leads in time.
        """
        async with asyncio.timeout(deadline_seconds):
            while self.view.leads or not self.view.leader:
                self._node.transfer()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(TRANSFER_AGAIN_SECONDS):
                        await self.next_change()
        return self.view

    async def run(self) -> None:
        """Run for ever: look after the database and the log, or fetch a snapshot if this member is too far behind."""
        tasks = Tasks(self._crash)
        tasks.start("survey", self.survey.run())
        tasks.start("own-data", self.data.run())
        tasks.start("comparer", self._comparer.run())
        tasks.start("ticker", propose_ticks(self._state, lambda: self.view.leads, self.propose))
        try:
            while True:
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(self._compactor.pause_seconds):
                        while not self._wanted_index:
                            await self.next_change()
                if self._wanted_index:
                    await self._restore(self._wanted_index)
                else:
                    await self._compactor.run_once(keeps_log=self.converter.needs_log)
                    self._note_measurement()
                    await self._scanner.step()
                    await self.converter.step()
        except Unreadable as e:  # at once, because no client may use this database any more
            self._crash(e)
        finally:
            await tasks.stop()
            await self.survey.peers.close()

    def stop(self, sentence: str) -> None:
        """Refuse all clients from here on. `sentence` gives the reason."""
        self._problems.stopping = sentence
        self._reconsider()

    async def close(self) -> None:
        """Wait until all threads have ended, including the native ones. Do not close the state before that."""
        self._closed = True
        self._log_elections()
        self._loop.remove_reader(self._node.fileno())
        self._problems.close()
        await self._applier.close()
        await self.converter.cancel()
        await asyncio.to_thread(self._node.stop)

    # -- proposals -----------------------------------------------------------------------------------------------------

    def _propose_soon(self, delay_seconds: float = 0.0) -> None:
        if self._proposing is None:
            delayed = self._loop.call_later(delay_seconds, self._propose) if delay_seconds else None
            self._proposing = delayed or self._loop.call_soon(self._propose)

    def _propose_again(self, name: Name) -> None:
        self._again.append(name)
        self._propose_soon()

    def _propose(self) -> None:
        self._proposing = None
        if self._closed:
            return
        new, self._new, again, self._again = self._new, [], sorted(set(self._again)), []
        try:
            if new:
                self._node.propose(self._pending.encoded(new))
        except raftnode.Overloaded as e:
            self._pending.refuse(new, Overloaded(f"{self._settings.name}: {e}"))
        try:
            if again:
                self._node.propose(self._pending.encoded(again))
        except raftnode.Overloaded:  # other commands will leave the queue, so try again later
            self._again = again
            self._propose_soon(PROPOSE_AGAIN_SECONDS)

    # -- events of the native member -----------------------------------------------------------------------------------

    def _poll(self) -> None:
        try:
            for event in self._node.poll():
                self._on_event(event)
            self._applier.apply_next()
        except Exception as e:  # an internal error: this member must not continue (ARCHITECTURE.md, G7)
            self._crash(e)

    def _on_event(self, event: raftnode.Event) -> None:
        match event:
            case raftnode.Reads():
                self._reads.confirmed(event.tickets, event.index)
                self._reads.reached(self._visible)
            case raftnode.View():
                led, self.view = self.view.leads, View(event.role, event.leader, event.term)
                if self.view.leads and not led:
                    self._leads_since = self._loop.time()
                self._comparer.set_leading(self.view.leads)
                self._reconsider()
            case raftnode.Contact():
                self._contacts[event.peer] = event
                self._notify_change()
            case raftnode.Health():
                self._problems.disk_changed(event, self._node.status())
                self._applier.disk_is_good = event.disk == raftnode.Disk.GOOD
                if event.disk == raftnode.Disk.FULL:
                    raise OSError(self._problems.disk)  # the next start waits for free space before it opens the log
                self._note_space()
                self._reconsider()
            case raftnode.Aside():
                self._aside = frozenset(event.members)
                self._problems.aside_changed(event)
                self._reconsider()
            case raftnode.Decided():
                self._decisions.popleft().set_result(event)
            case raftnode.RolledBack():
                raise RolledBack(event.peer, event.incarnation)
            case raftnode.StateWanted():
                self._wanted_index = event.index
                self._reconsider()
            case raftnode.Elected() if event.lost and event.lost_term == event.term:
                self._problems.leader_found(event)
                log.info("leader %s is back after %.1f ms (%s)", self._name(event.lost), event.lost_ms, event.why)
            case raftnode.Elected():
                self._problems.leader_found(event)
                elected = Elected(
                    leader=self._name(event.leader),
                    term=event.term,
                    at=event.at,
                    here=event.here,
                    lost=self._name(event.lost),
                    lost_term=event.lost_term,
                    why=event.why,
                    lost_ms=event.lost_ms,
                    asked_ms=event.asked_ms,
                )
                if self._has_seen_leader:
                    self._log_soon(elected)
                else:  # until this line, `sns why` names the leader from before the restart
                    log.info(elected)
                self._has_seen_leader = True
            case raftnode.FirstCommit():
                self._log_soon(FirstCommit(term=event.term, at=event.at))
            case raftnode.Note():
                log.log(logging.WARNING if event.warning else logging.INFO, "%s", self.with_names(event.text))

    def _log_soon(self, event: Elected | FirstCommit) -> None:
        """Log an election after the clients that have waited for it were answered. The event has its own time."""
        self._unlogged.append(event)
        self._loop.call_later(pace.FAILOVER_SECONDS, self._log_elections)

    def _log_elections(self) -> None:
        while self._unlogged:
            event = self._unlogged.pop(0)
            is_failover = isinstance(event, Elected) and event.lost  # a planned handover loses no leader
            log.info(event, extra={"journal_level": logging.WARNING if is_failover else logging.INFO})

    def _name(self, node: int) -> str:
        """Return the name of a member, or its node id if the settings do not list it yet; empty for 0."""
        return self._names.get(node, str(node)) if node else ""

    def _locked(self, sentence: str) -> None:
        self._problems.locked = sentence and f"{self._settings.name}: {sentence}"
        self._reconsider()

    def _applied(self, effects: Sequence[Effect], index: int) -> None:
        self._visible = max(self._visible, index)  # an installed snapshot can be ahead of the next entries
        for effect in effects if self._pending.size_bytes else ():
            self._pending.settle(effect)
        deletions = self._state.take_deletions()
        for listener in self._listeners:
            listener.applied(effects, self._visible, deletions)
        self._reads.reached(self._visible)

    async def _restore(self, index: int) -> None:
        """Replace the state with a snapshot of another member, at `index` or later."""
        log.info("the logs of the other masters begin after index %d: fetching a snapshot", index)
        sources = snapshot_fetcher.sources(self._settings, self.view.leader, self.lost_peers)
        stage, on_rejected = self._state.stage, self._problems.snapshots_rejected
        await self.converter.cancel()
        fetched = await snapshot_fetcher.fetch(self._settings, sources, self._cluster_id, index, stage, on_rejected)
        await self._applier.run(functools.partial(self._state.install, fetched.staged))
        self.snapshots_installed += 1
        self._wanted_index = 0
        self._visible = self._state.applied_index
        self._node.installed(self._visible)
        self.data.load_notes()
        # Commands inside the snapshot are not applied here one by one. Propose all pending commands again: the session
        # table answers those that took effect already.
        self._again = self._pending.names()
        self._propose_soon()
        for listener in self._listeners:
            listener.installed(self._visible)
        self._reads.reached(self._visible)
        self._reconsider()

    def _note_measurement(self) -> None:
        self._problems.measured(self._compactor.space, self._node.status())
        self._note_space()

    def _note_space(self) -> None:
        """Report a change of the space on this disk, or on those of the peers."""
        problems = self._problems
        before, self._space = self._space, (problems.is_short, problems.disk, problems.no_space)
        if problems.is_short != before[0]:
            self.survey.hurry()
        if problems.no_space and not self.no_space:
            log.warning("refusing posts: %s", problems.no_space)
        elif self.no_space and not problems.no_space:
            log.info("accepting posts again")
        self.no_space = problems.no_space
        if self._space != before:
            self._notify_change()

    def _reconsider(self) -> None:
        """Update the refusal. When one begins, fail all waiters and notify the listeners."""
        self._problems.contact(self.view.leader, bool(self._wanted_index))
        before, self._refusal = self._refusal, self._problems.refusal
        if self._refusal and not before:
            in_journal = logging.INFO if self._refusal.code == Code.STOPPING else logging.WARNING
            log.warning("refusing clients: %s", self._refusal.sentence, extra={"journal_level": in_journal})
            error = NotServing(self._refusal.sentence)
            self._pending.fail_waiters(error)
            self._reads.fail(error)
            for listener in self._listeners:
                listener.refusing(self._refusal.sentence)
        self._notify_change()

    def _notify_change(self) -> None:
        if self._change is not None:
            change, self._change = self._change, None
            change.set_result(None)
