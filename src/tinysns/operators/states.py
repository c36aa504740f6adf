"""The status of each kind of process, and of all together.

These classes list the fields of `sns status --json`, in its order. The proto files describe them. `unreachable` is the
reason why a process did not answer. In that case, only `address` and `name` are known.
"""

from dataclasses import dataclass, field

from tinysns.domain.problems import Code, Problem
from tinysns.runtime.cut_files import Cut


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
    slaves: dict[str, str] = field(default_factory=dict, hash=False)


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
    cause: Problem | None = None
    router_causes: tuple[Problem, ...] = ()
    link_cause: Problem | None = None
    load_cause: Problem | None = None
    data_cause: Problem | None = None
    compared_seconds_ago: float | None = None
    has_checksums: bool = False
    checksum_cause: Problem | None = None
    recent_repairs: int = 0
    repair_cause: Problem | None = None
    retention_posts: int = 0  # the setting that it runs with

    @property
    def has_wrong_data(self) -> bool:
        """Whether it rejects clients only because its data differs from the majority's."""
        return self.cause is not None and self.cause.code == Code.DATA_DIFFERS

    @property
    def notes(self) -> tuple[Problem, ...]:
        """What needs an operator, although the master is healthy."""
        return tuple(filter(None, (self.repair_cause, self.checksum_cause)))

    @property
    def works(self) -> bool:
        """Whether it does its part for the quorum, even if it leaves the clients to the others."""
        return self.serving or self.aside or self.has_wrong_data

    @property
    def leads(self) -> bool:
        return self.role == "leader"

    @property
    def lacks_only_a_leader(self) -> bool:
        """Whether it refuses clients for no reason of its own."""
        return self.cause is not None and self.cause.code == Code.NO_LEADER

    def has_removed(self, master: "MasterState") -> bool:
        """Whether the log of this master shows the removal of `master`.

        No node id is used twice, so even a master that is behind is right.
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
    master_cause: Problem | None = None
    backup_router_cause: Problem | None = None

    @property
    def shown_state(self) -> str:
        """The state for people. Programs read `state`, so its values stay the same in all releases."""
        return "unhealthy" if self.state == "unwell" else self.state

    @property
    def cannot_start_master(self) -> bool:
        """Whether its master has reported a problem before it could listen. The slave may be trying again."""
        has_problem = self.master_cause is not None and self.master_cause.code != Code.STARTING
        return has_problem and not self.master_incarnation

    def start_problem(self, title: str) -> Problem:
        """Return that problem, in a sentence about the master with this title."""
        cause = self.master_cause
        assert cause is not None
        state = "serves no clients until it has repaired itself" if cause.is_of_repair else "cannot start"
        return cause.told_as(f"{title} {state}: {cause.sentence}")


@dataclass(frozen=True, slots=True)
class ClusterState:
    """All processes at about the same moment. `masters` and `slaves` have the same order: by host."""

    routers: tuple[RouterState, ...]
    masters: tuple[MasterState, ...]
    slaves: tuple[SlaveState, ...]
    backup_routers: tuple[RouterState, ...] = ()  # in the order in which clients get them
    unreported_slaves: tuple[SlaveState, ...] = ()  # of the hosts whose master no router knows
    cuts: tuple[Cut, ...] | None = None  # those of a playground, else None. The JSON omits them

    @property
    def listed(self) -> dict[str, ListedMaster]:
        """The masters in the settings, by name. The settings of a master that answers count for that master."""
        own = {m.name: ListedMaster(m.name, m.node, m.reader) for m in self.masters if not m.unreachable}
        return {m.name: m for m in self._best_informed.listed} | own

    @property
    def readers(self) -> tuple[str, ...]:
        """The names of the masters that do not vote, and are not meant to."""
        return tuple(m.name for m in self.listed.values() if m.reader and m.node not in self._best_informed.voters)

    @property
    def unreported(self) -> tuple[str, ...]:
        """The names of masters in the settings that no router knows."""
        names = self.listed or [slave.name for slave in self.unreported_slaves]  # routers also have settings
        return tuple(name for name in sorted(names) if name not in {m.name for m in self.masters})

    @property
    def removed(self) -> tuple[MasterState, ...]:
        """The masters that still answer, although the log and the settings of the others have dropped them."""
        informed = self._best_informed
        others = (m for m in self.masters if m is not informed and m.node not in {one.node for one in informed.listed})
        return tuple(filter(informed.has_removed, others))

    @property
    def voters(self) -> tuple[int, ...]:
        """The node ids of the voters. A quorum is more than half of them."""
        return self._best_informed.voters

    @property
    def spare_voters(self) -> int:
        """How many more voters can fail before writes stop. It is negative if fewer than a quorum work."""
        return sum(m.works and m.node in self.voters for m in self.masters) - (len(self.voters) // 2 + 1)

    @property
    def _best_informed(self) -> MasterState:
        answering = (m for m in self.masters if not m.unreachable)
        newest_leader = max((m for m in self.masters if m.leads), key=lambda m: m.term, default=None)
        return newest_leader or max(answering, key=lambda m: (m.term, m.applied_index), default=MasterState(""))

    def slave_of_unreported(self, name: str) -> SlaveState | None:
        """Return the slave of a host in `unreported`, or None if no router has named its address."""
        return next((slave for slave in self.unreported_slaves if slave.name == name), None)

    def host_of(self, router: RouterState) -> str:
        """Return the name of a router's host, or its IP address if the name is unknown."""
        ip = router.address.rpartition(":")[0]
        names = [m.name for m in self.masters if m.address.startswith(f"{ip}:")]
        shares_ip = len(names) > 1 or sum(one.address.startswith(f"{ip}:") for one in self.all_routers) > 1
        if router.name or not shares_ip:
            return router.name or next(iter(names), ip)
        # The hosts of a playground share an address. Their routers are in the order of their names.
        hosts = {one.address: f"h{n}" for n, one in enumerate(self.all_routers, start=1)}
        is_in_order = all(one.name in ("", hosts[one.address]) for one in self.all_routers)
        return hosts[router.address] if is_in_order and ip == "127.0.0.1" else ip

    @property
    def all_routers(self) -> tuple[RouterState, ...]:
        return *self.routers, *self.backup_routers

    def backup_router_of(self, slave: SlaveState) -> RouterState | None:
        """Return the backup router in this slave, or None if it has none."""
        return next((router for router in self.backup_routers if self.host_of(router) == slave.name), None)
