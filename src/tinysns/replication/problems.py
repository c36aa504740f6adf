"""The reasons why this member refuses clients or should not lead. Clients show their sentences to users.

A busy event loop is never the reason. A disk is stalled if a system call of the log thread has not returned, by the
thread's own record. Contact is lost if the native member has known no leader for two election timeouts. The leader
decides whether a member steps aside (native/member/src/lag.rs).

No sentence has a duration: slaves and clients keep a sentence for as long as its problem lasts.
"""

import asyncio
import logging
import math
from collections.abc import Callable

from raftnode import Aside, Disk, Elected, Health, Node, Status

from tinysns.domain.events import DiskStalled
from tinysns.domain.leader_link import LeaderLink
from tinysns.domain.problems import Code, Problem, problem
from tinysns.replication.disk_space import DiskSpace, reserve_bytes
from tinysns.runtime.access import of_folder
from tinysns.runtime.settings import MasterSettings

log = logging.getLogger(__name__)

_ANY_NUMBER = 2**64 - 1  # `free_inodes` on a file system without a limit
_RESERVE_INODES = 256  # as in native/node/src/disk/space.rs
_AFTER_REPAIR_SECONDS = 30.0  # the leader's decision to set a repairing master aside can outlast the repair by so long
_LAGS = {
    "LINE": "it answers late; check its network and its share of the processors",
    "LOG": "it writes its log late; check the disk of {data}",
    "STATE": "it updates its database late; check the disk of {data}",
}


class Problems:
    """The problems of one member.

    `changed()` is called when a timeout or a rejected snapshot has changed `refusal`.
    """

    def __init__(
        self, settings: MasterSettings, node: Node, changed: Callable[[], None], *, is_repaired: bool = False
    ) -> None:
        self._settings, self._name = settings, settings.name
        self._grace_seconds = 2 * settings.consensus.election_seconds
        self._node, self._changed = node, changed
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._fetching = False
        self._rejected = ""  # why the current fetch has found no snapshot that it can use
        self._shortage: DiskSpace | None = None  # the last measurement, if it has found too little space
        self._disk: int = Disk.GOOD
        self._contact: Problem | None = self._without_leader("has just started and has not found a leader yet")
        self._full_disk = of_folder(Code.DISK_FULL, "", settings.data)  # once, because a disk can hang later
        self._aside = ""
        self._wrong_data: Problem | None = None
        self._has_asked_aside = False
        self._repaired_at = self._loop.time() if is_repaired else -math.inf
        self._link = LeaderLink(settings.consensus.link_timeout_seconds)
        self.stopping = ""
        self.disk = ""
        self.short_peers: set[str] = set()  # the names of the other voters that are short of space
        self.locked = ""  # set while another process keeps the state locked

    @property
    def refusal(self) -> Problem | None:
        """Why this master refuses clients."""
        if self.stopping:
            return Problem(Code.STOPPING, self.stopping)
        if self.disk_is_stalled:
            return Problem(Code.DISK_STALLED, self.disk)
        if self.locked:
            return Problem(Code.STATE_LOCKED, self.locked)
        return self._contact or self._wrong_data or (Problem(Code.SLOW, self._aside) if self._aside else None)

    @property
    def lack_of_space(self) -> Problem | None:
        """Why all masters refuse posts, or else why this one refuses writes."""
        if no_space := self.no_space:
            return Problem(Code.QUORUM_LACKS_SPACE, no_space)
        return self._full_disk.told_as(self.disk) if self.is_short else None

    @property
    def unstable_link(self) -> Problem | None:
        """Set while this master keeps losing the link to its leader. That is no reason to refuse clients."""
        if not self._link.is_unstable(self._loop.time()):
            return None
        names = {member.node: member.name for member in self._settings.members}
        leader = names.get(self._link.leader, f"node {self._link.leader}")
        sentence = f"the master {self._name} keeps losing the link to its leader {leader}"
        return problem(Code.LINK_UNSTABLE, sentence, host=self._name, leader=leader)

    @property
    def is_only_aside(self) -> bool:
        return (refusal := self.refusal) is not None and refusal.code == Code.SLOW and not self.is_short

    @property
    def disk_is_stalled(self) -> bool:
        return self._disk == Disk.STALLED

    @property
    def is_short(self) -> bool:
        """Whether this master is short of disk space (disk_space.py)."""
        return self._shortage is not None or self._disk in (Disk.SCARCE, Disk.FULL)

    @property
    def no_space(self) -> str:
        """Why all masters refuse posts; empty while the voters with room are a quorum."""
        if not self.short_peers and not self.is_short:
            return ""
        voters, _ = self._node.members()
        counts = self.is_short and self._settings.node in voters
        short = sorted(self.short_peers | {self._name} if counts else self.short_peers)
        if not short or 2 * len(short) < len(voters):
            return ""
        return f"the disks of {', '.join(short)} are nearly full; see 'Full disks' in docs/recovery.md"

    def contact(self, leader: int, fetching: bool) -> None:
        """Update the known leader, and whether this member is fetching a snapshot of the state.

        If there is no leader for too long, or a fetch takes too long, refuse clients. Another master may be able to
        serve them.
        """
        self._fetching, self._rejected = fetching, self._rejected if fetching else ""
        if leader and not fetching:
            self._contact = None
            self.close()
        elif self._timer is None and not self._contact:
            self._wait()
        elif fetching and self._contact:
            self._contact = self._fetches()

    def snapshots_rejected(self, reasons: str) -> None:
        """Update the refusal while this member fetches a snapshot. Empty `reasons` withdraw earlier ones."""
        if reasons != self._rejected:
            self._rejected = reasons
            self._changed()

    def data_changed(self, wrong_data: Problem | None) -> None:
        """Update the refusal after a comparison with the other masters (own_data.py)."""
        self._wrong_data = wrong_data
        self._has_asked_aside |= wrong_data is not None

    def leader_found(self, found: Elected) -> None:
        self._link = self._link.found(found.leader, found.term, found.lost_ms / 1000, self._loop.time())

    def aside_changed(self, aside: Aside) -> None:
        """Update the refusal after a new decision of the leader."""
        stage = aside.members.get(self._settings.node)
        has_asked = self._has_asked_aside or self._loop.time() < self._repaired_at + _AFTER_REPAIR_SECONDS
        if stage == "STATE" and has_asked:  # the decision outlasts its cause by some seconds
            self._aside = f"{self._name} has stepped aside because of its data, and serves again in a few seconds"
        elif stage:
            self._aside = f"{self._name} is slower than the others: {_LAGS[stage].format(data=self._settings.data)}"
        elif self._aside:
            self._aside, self._has_asked_aside = "", self._wrong_data is not None
            log.info("keeping pace with the other masters again")

    def disk_changed(self, health: Health, status: Status) -> None:
        """Update `disk` after the native member has reported a change."""
        was_stalled, self._disk = self.disk_is_stalled, health.disk
        if health.disk == Disk.STALLED:
            stalled = DiskStalled(folder=str(self._settings.data), seconds=round(health.stalled_seconds, 1))
            if stalled.seconds:
                log.warning(stalled)
            self.disk = f"{self._name}: a write to {stalled.folder} has not returned"
        elif health.disk == Disk.GOOD and self._shortage is not None:  # only `measured` can end the shortage
            had_other_cause = was_stalled or self._full_disk.code == Code.INODES_USED_UP
            self._describe_space(self._shortage.free_bytes, status.free_inodes, is_news=had_other_cause)
        else:
            self._describe_space(status.free_bytes, status.free_inodes, is_news=True)

    def measured(self, space: DiskSpace, status: Status) -> None:
        """Update `disk` after a measurement of the free space."""
        was_short = self.is_short
        self._shortage = space if space.is_short else None
        if self._disk != Disk.STALLED:
            free_bytes = space.free_bytes if self._disk == Disk.GOOD else status.free_bytes
            self._describe_space(free_bytes, status.free_inodes, is_news=self.is_short != was_short)

    def _describe_space(self, free_bytes: int, free_inodes: int, *, is_news: bool) -> None:
        folder = self._settings.data
        code = Code.INODES_USED_UP if free_inodes < _RESERVE_INODES else Code.DISK_FULL
        self._full_disk = Problem(code, "", self._full_disk.fields)
        files = "" if free_inodes == _ANY_NUMBER else f" and {free_inodes} files"
        free = f"{free_bytes >> 20} MiB{files} free"
        full = "full" if self._disk == Disk.FULL else "nearly full"
        keep = f"keep {reserve_bytes(self._settings) >> 20} MiB free, or this master cannot lead"
        self.disk = f"{self._name}: the disk of {folder} is {full} ({free}); {keep}" if self.is_short else ""
        if is_news and self.disk:
            log.warning("%s", self.disk)
        elif is_news:
            log.info("the disk of %s is healthy again (%s)", folder, free)

    def close(self) -> None:
        """Cancel the timer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _wait(self) -> None:
        self._timer = self._loop.call_later(self._grace_seconds, self._waited)

    def _waited(self) -> None:
        self._timer = None
        if self._fetching:
            self._contact = self._fetches()
        elif self._node.status().leader:  # the View event is still queued: this event loop was late, not the leader
            self._wait()
        else:
            self._contact = self._without_leader("has no contact with a leader")
        self._changed()

    def _fetches(self) -> Problem:
        if self._rejected:
            return problem(Code.SNAPSHOTS_REJECTED, f"{self._name} finds no intact snapshot: {self._rejected}")
        return Problem(Code.FETCHING_SNAPSHOT, f"{self._name} is too far behind and is fetching a snapshot")

    def _without_leader(self, as_member: str) -> Problem:
        """Return why this master has no leader. `as_member`: the end of the sentence if it is a member."""
        voters, learners = self._node.members()
        if self._settings.node in voters + learners:
            return Problem(Code.NO_LEADER, f"{self._name} {as_member}")
        if not voters:
            waits = "waits to be added to the cluster; if this lasts, run ansible-playbook deploy.yml"
            return Problem(Code.NOT_ADDED, f"{self._name} {waits}")
        removed = "was removed from the cluster; see 'Change the hosts' in docs/deploying.md"
        return Problem(Code.REMOVED, f"{self._name} {removed}", {"host": self._name})
