"""The status of each kind of process.

These classes list the fields of `sns status --json`, in its order. The proto files describe them. `unreachable` is the
reason why a process did not answer. In that case, only `address` and `name` are known.
"""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class KnownMaster:
    """A master as a router sees it."""

    address: str
    name: str
    connected: bool
    slave: str = ""
    applied_index: int = 0


@dataclass(frozen=True, slots=True)
class ListedMaster:
    """A master as the settings list it."""

    name: str
    node: int
    reader: bool = False


@dataclass(frozen=True, slots=True)
class RouterState:
    """A router, or a backup router, which runs in the slave of its host."""

    address: str
    unreachable: str = ""
    name: str = ""
    pid: int = 0
    started_unix_ns: int = 0
    masters: tuple[KnownMaster, ...] = ()
    routers: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class MasterState:
    """`MasterStatus` of master.proto, without the figures that are only for Prometheus."""

    address: str
    unreachable: str = ""
    name: str = ""
    node: int = 0
    cluster_id: str = ""
    pid: int = 0
    incarnation: int = 0
    serving: bool = False
    problem: str = ""
    role: str = ""  # "leader", "follower", "candidate", "pre_candidate"
    leader: int = 0
    leader_address: str = ""
    term: int = 0
    first_index: int = 0
    last_index: int = 0
    commit_index: int = 0
    applied_index: int = 0
    users: int = 0
    posts_delivered: int = 0
    open_streams: int = 0
    local_reads: int = 0
    forwarded_writes: int = 0
    local_writes: int = 0
    snapshots_installed: int = 0
    free_bytes: int = 0
    resident_bytes: int = 0
    release: str = ""
    started_unix_ns: int = 0
    voters: tuple[int, ...] = ()
    learners: tuple[int, ...] = ()
    router_problems: tuple[str, ...] = ()
    reader: bool = False
    next_node: int = 0
    listed: tuple[ListedMaster, ...] = ()
    level: int = 0
    release_level: int = 0
    aside: bool = False

    @property
    def leads(self) -> bool:
        return self.role == "leader"

    @property
    def lacks_only_a_leader(self) -> bool:
        """Whether it refuses clients for no reason of its own. Masters report their reason only as a sentence."""
        return self.problem.endswith(("no contact with a leader", "has not found a leader yet"))

    def has_removed(self, master: "MasterState") -> bool:
        """Whether the log of this master shows the removal of `master`.

        No node id is used twice, so even a master that is behind is right. One of release 0.2.0 never shows it.
        """
        is_missing = master.node not in self.voters + self.learners
        return master.cluster_id == self.cluster_id and is_missing and 0 < master.node < self.next_node


@dataclass(frozen=True, slots=True)
class SlaveState:
    """`SlaveStatus` of slave.proto."""

    address: str
    unreachable: str = ""
    name: str = ""
    pid: int = 0
    state: str = ""
    master_pid: int = 0
    master_incarnation: int = 0
    adopted: bool = False
    restarts: int = 0
    last_exit: str = ""
    next_start_in_seconds: float = 0.0
    started_unix_ns: int = 0
    release: str = ""
    master_problem: str = ""

    @property
    def shown_state(self) -> str:
        """The state for people. Programs read `state`, so its values stay the same in all releases."""
        return "unhealthy" if self.state == "unwell" else self.state
