"""A cluster in one process. Native members, databases and links on loopback are real. Only a kill is simulated.

A killed member stops in the middle of whatever it does: nothing that it does from then on reaches its clients or its
state. (Real SIGKILLs of real processes are in tests/integration.)
"""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from pathlib import Path
from unittest import mock

import raftnode

from tests.replication.network import Network
from tests.storage.logs import lower_level
from tests.waiting import until
from tinysns.domain import comparison, levels
from tinysns.domain.writes import Answer, Command, Write
from tinysns.local.ports import free_ports
from tinysns.master.snapshot_sender import SnapshotSender
from tinysns.replication import comparer, own_data
from tinysns.replication.replica import Replica
from tinysns.rpc.problems import encode_problem
from tinysns.rpc.server import Server
from tinysns.runtime import settings
from tinysns.runtime.settings import Consensus, MasterSettings
from tinysns.runtime.tasks import Tasks
from tinysns.storage.state import StateMachine
from tinysns.wire.v1 import master_pb2, master_pb2_grpc

CLUSTER_ID = "test-cluster"
Durations = Callable[["Member"], Mapping[str, float]]  # for a member that starts, by their names in timing.rs


class _Service(master_pb2_grpc.MasterServicer):
    def __init__(self, member: "Member") -> None:
        self._member = member

    async def FetchState(self, request, context):
        copies = SnapshotSender(self._member.state.copy_to, self._member.folder / "state")
        await copies.send(request, context.write)

    async def GetStatus(self, request, context):
        member = self._member
        return master_pb2.MasterStatus(
            node=member.node,
            short_of_space=member.replica.is_short,
            retention_posts=member.settings.retention_posts,
            data_cause=encode_problem(member.replica.data.cause),
        )

    async def GetSlice(self, request, context):
        return await self._member.replica.data.digests(request)

    async def ReportSlice(self, request, context):
        await self._member.replica.data.take_report(request)
        return master_pb2.SliceReportReply()


class _Alarms(logging.Handler):
    """Collects what the members log when they find different data."""

    def __init__(self) -> None:
        super().__init__(logging.ERROR)
        self.found: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self.found.append(record.getMessage())


@contextlib.contextmanager
def comparing_often() -> Iterator[None]:
    """Let leaders compare without pauses, and in many slices."""
    with (
        mock.patch.multiple(comparer, PASS_PAUSE_SECONDS=0.02, NEW_LEADER_SECONDS=0.02),
        mock.patch.multiple(comparison, CPU_SHARE=0.1, MIN_SLICE_ROWS=120, FIRST_SLICE_ROWS=120, MAX_SLICE_ROWS=600),
        mock.patch.multiple(own_data, INDEX_WAIT_SECONDS=0.3, REVIEW_SECONDS=0.05),
    ):
        yield


class Member:
    """One member, up or down."""

    def __init__(self, cluster: "Cluster", node: int) -> None:
        self.cluster, self.node = cluster, node
        self.folder = cluster.folder / f"h{node}"
        self.log = self.folder / "log"
        self.up = False
        self.incarnation = 0
        self.crashed: list[BaseException] = []

    def found(self) -> None:
        self.folder.mkdir(exist_ok=True)
        raftnode.found(str(self.log), self.cluster.nodes)
        StateMachine.create(self.folder / "state", CLUSTER_ID).close()

    async def start(self, cluster_id: str = CLUSTER_ID) -> None:
        cluster = self.cluster
        self.incarnation += 1
        self.state = StateMachine.open(self.folder / "state", CLUSTER_ID)
        self.native = raftnode.Node(
            str(self.log),
            self.node,
            cluster.peers[self.node],
            cluster.network.seen_by(self.node) if cluster.network else cluster.peers,
            cluster_id,
            self.incarnation,
            self.state.applied_index,
            self.state.installed_index,
            reserve_bytes=cluster.reserve_bytes,
            durations_ms={**cluster.limits.durations_ms, **cluster.durations_ms(self)},
            file_mb=1,
            keep_mb=4,
        )
        self.settings = cluster.settings(self.node)
        self.replica = Replica(self.settings, CLUSTER_ID, self.native, self.state, self._crash)
        self._usual_grace_seconds = self.replica._problems._grace_seconds
        self.set_patience(cluster.is_patient)
        self.server = Server()
        master_pb2_grpc.add_MasterServicer_to_server(_Service(self), self.server.handlers)
        await self.server.start([cluster.masters[self.node]], [])
        self.up = True
        self.tasks = Tasks(self._crash)
        self.tasks.start("replica", self.replica.run())

    def _crash(self, error: BaseException) -> None:
        if self.up:  # errors during a simulated kill are expected
            self.crashed.append(error)

    async def kill(self) -> None:
        self.up = False
        await self.server.stop(0)
        await self.tasks.stop()
        await self.replica.close()
        self.state.close()

    def set_patience(self, is_patient: bool) -> None:
        """Set how long calls wait after the next loss of the leader."""
        self.replica._problems._grace_seconds = 60.0 if is_patient else self._usual_grace_seconds

    async def write(self, session: int, number: int, write: Write, seconds: float = 60.0) -> Answer:
        return await asyncio.wait_for(self.replica.submit(Command(session, number, write)), seconds)


class Cluster:
    """A new cluster of `size` members in `folder`."""

    def __init__(self, folder: Path, size: int, limits: Consensus, reserve_bytes: int, retention_posts: int) -> None:
        self.folder, self.limits, self.reserve_bytes = folder, limits, reserve_bytes
        self.retention_posts = retention_posts
        self.nodes = tuple(range(1, size + 1))
        self.masters, self.peers = (
            {n: f"127.0.0.1:{port}" for n, port in zip(self.nodes, free_ports(size), strict=True)} for _ in range(2)
        )
        self.network: Network | None = None
        self.durations_ms: Durations = lambda _: {}
        self.is_patient = True
        self.alarms = _Alarms()  # a test that causes some must clear them
        self.members = {n: Member(self, n) for n in self.nodes}

    def settings(self, node: int) -> MasterSettings:
        members = [settings.Member(f"h{n}", n, self.masters[n], "", self.peers[n]) for n in self.nodes]
        return MasterSettings(
            name=f"h{node}",
            listen=self.masters[node],
            data=self.folder / f"h{node}",
            runtime=self.folder,
            members=tuple(members),
            routers=(),
            retention_posts=self.retention_posts,
            consensus=self.limits,
        )

    async def lead(self, node: int) -> Member:
        """Move leadership to this member."""
        while (leader := await self.settled()).node != node:
            await leader.replica.transfer_leadership(60.0)
        return leader

    @property
    def alive(self) -> list[Member]:
        return [m for m in self.members.values() if m.up]

    @property
    def leader(self) -> Member | None:
        leading = [m for m in self.alive if m.replica.view.leads]
        return max(leading, key=lambda m: m.replica.view.term) if leading else None

    async def settled(self) -> Member:
        """Return the leader, once all running members know it and are linked to each other."""

        def agreed() -> bool:
            leader = self.leader
            others = {m.node for m in self.alive}
            return leader is not None and all(
                m.replica.view.leader == leader.node and m.replica.connected >= others - {m.node} for m in self.alive
            )

        await until(agreed, "one leader, known to all")
        assert self.leader is not None
        return self.leader

    async def equal(self) -> str:
        """Return the digest, once all running members have the same log index and digest."""
        from tinysns.storage.lookups import Lookups

        found: set[tuple[int, str]] = set()

        def at_one_position() -> bool:
            nonlocal found
            found = {Lookups(m.state).digest() for m in self.alive}
            return len({index for index, _ in found}) == 1

        await until(at_one_position, "one position")
        assert len(found) == 1, found
        return found.pop()[1]


@contextlib.asynccontextmanager
async def running(
    folder: Path,
    size: int = 3,
    *,
    with_network: bool = False,
    logs: Mapping[int, Path] | None = None,
    reserve_bytes: int = 1,
    retention_posts: int = 0,
    level: int = levels.NEWEST,
    durations_ms: Durations = lambda _: {},
    is_patient: bool = True,
    **limits: float,
) -> AsyncIterator[Cluster]:
    """Run a cluster. A busy machine can change its leader at any time, unless `election_ms` is raised.

    `with_network`: use a network that can be cut. `logs`: other folders for the logs of some members.
    `is_patient`: calls wait a minute for the next leader, instead of two election timeouts.
    """
    patient = {"disk_stall_ms": 5000.0} | limits  # the disk of a busy machine may stall for a second
    cluster = Cluster(folder, size, Consensus(**patient), reserve_bytes, retention_posts)
    cluster.durations_ms = durations_ms
    cluster.is_patient = is_patient
    for node, log in (logs or {}).items():
        cluster.members[node].log = log
    if with_network:
        cluster.network = Network(cluster.peers)
        await cluster.network.open()
    for member in cluster.members.values():
        member.found()
        if level < levels.NEWEST:
            lower_level(member.folder / "state", level)
    own_data.log.addHandler(cluster.alarms)
    try:
        for member in cluster.members.values():
            await member.start()
        yield cluster
        for member in cluster.members.values():
            assert not member.crashed, member.crashed
        assert not cluster.alarms.found
    finally:
        own_data.log.removeHandler(cluster.alarms)
        for member in cluster.alive:
            await member.kill()
        if cluster.network:
            await cluster.network.close()
