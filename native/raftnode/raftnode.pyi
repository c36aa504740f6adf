"""A consensus member with threads of its own. It never waits for Python.

Start one `Node` per process. Its threads hold no GIL and run no Python. When `fileno()` is readable, call `poll` and
`committed`. All calls return at once, except the start, `stop`, and `committed` if it has to read from the disk.
"""

from collections.abc import Mapping, Sequence
from typing import Final, Literal

FOLLOWER: Final[int]
PRE_CANDIDATE: Final[int]
CANDIDATE: Final[int]
LEADER: Final[int]
"""Roles, with the numbers of tinysns.v1.Role."""

class Unusable(Exception):
    """The log cannot be used, or does not fit the state. This member must not vote. str() is a sentence."""

class NoAccess(OSError):
    """The operating system refuses access to the log. Its data may be intact. `filename`: the log's folder."""

class InUse(Exception):
    """Another process has this log open. str() is a sentence."""

class CannotListen(Exception):
    """The address for links is taken, or does not belong to this host. str() is a sentence."""

class Overloaded(Exception):
    """Too many bytes of proposals are waiting, so these were refused. They have no effect. str() is a sentence."""

def found(path: str, voters: Sequence[int], index: int = 1, learners: Sequence[int] = ()) -> None:
    """Creates the log of a member of a new group. It is durable when this returns.

    `index`: the log index of the state with which all members begin; 1 for an empty one. Can be repeated after an
    interruption: does nothing if the log was created in the same way and never used. Raises Unusable for any other log
    that exists, and names its members. Raises NoAccess, InUse."""

def read_log(path: str, applied: int, installed: int) -> tuple[int, list[tuple[int, int, bool, bytes | None]]]:
    """Returns the last term of a log that no member has open, and its entries after `applied` (see `Node.read_log`).

    Opening the log can change its files. Raises Unusable, also if it does not fit the state, NoAccess, InUse."""

class Disk:
    """The health of the data disk."""

    GOOD: Final[int]
    SCARCE: Final[int]
    """Less than `reserve_bytes` or too few inodes are free. The member follows, but must not lead."""
    FULL: Final[int]
    """Write nothing."""
    STALLED: Final[int]
    """A log write has been in its system call for too long."""

class View:
    """The role of this member, and the leader as far as it knows."""

    role: int
    leader: int
    """0 if none is known."""
    term: int

class Committed:
    """Consecutive committed entries."""

    entries: list[tuple[int, bytes]]
    """(index, serialised tinysns.v1.Entry), in log order, without the entries that raft made itself."""
    index: int
    """The last index, those entries included."""

class Reads:
    """Answer these reads once the state has applied `index`."""

    tickets: list[int]
    index: int

class StateWanted:
    """This member is too far behind. Copy the state of another one, at `index` or later, then call `installed`."""

    index: int

class Decided:
    """The answer to a call of `change`."""

    objection: Literal["", "NOT_LEADER", "BUSY", "LEADS", "MISSING", "UNSAFE"]
    """Empty: the change is proposed, or in effect already. BUSY: ask again soon. LEADS: another member must lead first.
    MISSING: members are absent or behind. UNSAFE: this group cannot make the change."""
    text: str
    """The objection as a sentence. `#2` stands for the name of member 2."""

class Health:
    """The health of the disk has changed."""

    disk: int
    """One of Disk."""
    stalled_seconds: float
    """How long a write had taken when the disk was found to stall, even if that is over. 0.0: it did not stall."""

class Aside:
    """The members that stay behind the quorum have changed. If this one is among them, refuse clients."""

    members: dict[int, Literal["LINE", "LOG", "STATE"]]
    """Where the entries of each one wait: for its network or processor, for its log, or for its state."""

class Contact:
    """A link to a peer is up, is silent, or has ended."""

    peer: int
    up: bool
    silent: bool
    """The link is open, but the peer was silent as leader: it may hang or be cut off."""
    incarnation: int

class RolledBack:
    """The data of this member is older than a peer knows it: an older copy was restored, or data was lost. The member
    has lost votes and acknowledgements. It has closed all links for good, and must be rebuilt."""

    peer: int
    """The peer that refuses this member."""
    incarnation: int
    """The incarnation of this member that the peer knows."""

class Elected:
    """A new leader is known, or the same one in a new term. This event and those below are for people and tests."""

    at: float
    """Unix time. All times here are precise to 0.1 ms."""
    leader: int
    term: int
    here: bool
    """This member is the leader."""
    lost: int
    """The previous leader, if this member lost contact with it. Otherwise 0, and the fields below are empty."""
    lost_term: int
    why: str
    lost_ms: float
    """The time from the loss to `at`."""
    asked_ms: float
    """The time from this member's last request for votes to `at`. 0.0: it did not request any."""

class FirstCommit:
    """This member leads, and the first entry of its term is committed."""

    at: float
    term: int

class Note:
    """A log line. `#2` in the text stands for the name of member 2."""

    text: str
    warning: bool

Event = View | Reads | StateWanted | Decided | Health | Aside | Contact | RolledBack | Elected | FirstCommit | Note

class Status:
    """The progress of this member, for people. Counters begin at the start of the process."""

    role: int
    leader: int
    term: int
    first: int
    last: int
    commit: int
    handed_out: int
    pending: int
    pending_bytes: int
    local: int
    """Proposals that were received while this member led."""
    forwarded: int
    next_node: int
    """The lowest node id above those of all present and former members."""
    fsyncs: int
    turns: int
    wakes: int
    """How often Python was woken."""
    fsync_usual_ms: float
    """How long slow writes to the log have taken recently."""
    log_bytes: int
    """The size of the log's files on the disk, at most a second ago."""
    free_bytes: int
    free_inodes: int

class Node:
    """A running member.

    - `path`: the folder of the log.
    - `listen`: "ip:port" on which this member accepts links.
    - `peers`: the same for all members, itself included, in the order of succession.
    - `applied`: the index that the state has applied.
    - `installed`: the index at which the state was copied from another member, or 0.
    - `stuck_seconds`: a Python that computes, but applies nothing for this long, counts as lagging.
    - `durations_ms`: names and rules are in native/member/src/timing.rs. Raises ValueError if they are broken.
    - `tls`: PEM files of the trusted CAs, of this member's certificate and of its key, and the name in the certificate
      of each member. None: links are not encrypted.

    Raises Unusable, NoAccess, InUse, CannotListen.
    """

    def __init__(
        self,
        path: str,
        node: int,
        listen: str,
        peers: Mapping[int, str],
        cluster_id: str,
        incarnation: int,
        applied: int,
        installed: int,
        *,
        reserve_bytes: int = 0,
        stuck_seconds: float = 30.0,
        durations_ms: Mapping[str, float] | None = None,
        file_mb: int = 16,
        keep_mb: int = 64,
        tls: tuple[str, str, str, Mapping[int, str]] | None = None,
    ) -> None: ...
    def fileno(self) -> int:
        """A descriptor for the event loop's add_reader."""
    def poll(self) -> list[Event]:
        """Returns the events since the last call, in order. Call it when `fileno` is readable."""
    def committed(self, max_bytes: int) -> Committed | None:
        """Returns the next entries for the state, about `max_bytes` but at least one. None: there are none.

        If more are left, `fileno` is readable again. You can leave them here until the state is ready: beyond a limit,
        the node keeps only their indexes, and reads them from the log."""
    def applied(self, index: int) -> None:
        """The state has applied the entries up to this index. A member whose state stands still steps aside."""
    def propose(self, commands: Sequence[bytes]) -> None:
        """Proposes these commands, in this order and after all earlier ones of this node. Without a leader they wait.

        Each returns in a `Committed` entry, perhaps more than once. Raises Overloaded, and ValueError if one has more
        than 1 MiB. In both cases, none was proposed."""
    def read_index(self) -> int:
        """Begins a linearizable read, and returns its ticket, which comes back in `Reads`."""
    def lazy(self, milliseconds: float) -> None:
        """Sets how long committed entries may wait before they wake Python. Own proposals and reads never wait.

        Use 0 while clients have timelines open. Otherwise, a follower may learn of a commit only with a heartbeat."""
    def installed(self, index: int) -> None:
        """The state that `StateWanted` requested is durable, at this index."""
    def compact(self, index: int, keep: int, *, is_tight: bool = False) -> None:
        """The state is durable up to `index`. The log may drop the entries up to there, except the last `keep`.

        `is_tight`: it keeps no more for a member that copies the state.
        """
    def transfer(self) -> None:
        """Hands leadership to the best other member, if this one leads. A View reports the change."""
    def stay_aside(self, stays: bool) -> None:
        """True: asks the leader to set this member aside, so that it votes, but is the last to lead."""
    def change(self, what: str, node: int) -> None:
        """Makes the node a "voter" or "learner", or does "remove" it, if this member leads and the change is safe.

        A `Decided` follows for each call, in order."""
    def members(self) -> tuple[list[int], list[int]]:
        """Returns (voters, learners). A removed voter counts until its removal is durable here."""
    def read_log(self, after: int, max_bytes: int) -> list[tuple[int, int, bool, bytes | None]] | None:
        """Reads about `max_bytes` of the entries after this index from the disk. None: they cannot be read at present.

        Each is (index, term, is_committed, data). A change of membership has None as its data."""
    def status(self) -> Status: ...
    def stop(self) -> None:
        """Ends the threads, and closes links and log. On a stalled disk, this takes until the write returns."""
