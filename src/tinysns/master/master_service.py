"""tinysns.v1.Master: calls from other masters and from operators."""

import asyncio
import math
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import raftnode
from grpc import StatusCode

from tinysns import __version__
from tinysns.domain.advice import with_remedy
from tinysns.domain.levels import NEWEST
from tinysns.domain.membership import Part
from tinysns.domain.problems import Code
from tinysns.master import snapshot_sender
from tinysns.master.levels import Levels
from tinysns.master.log_summary import summarize
from tinysns.master.member_changes import Members
from tinysns.master.repair import RecentRepairs
from tinysns.master.reporting import RouterLinks
from tinysns.master.snapshot_sender import SnapshotSender, TooManyTransfers
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.replication.replica import Replica
from tinysns.rpc.failures import AnyContext, CallFailed
from tinysns.rpc.problems import encode_problem
from tinysns.runtime.memory import resident_bytes
from tinysns.runtime.metrics import Figure
from tinysns.runtime.settings import MasterSettings
from tinysns.runtime.single_flight import SingleFlight
from tinysns.service.call_limits import failed
from tinysns.service.counters import Counters
from tinysns.service.requests import Requests
from tinysns.storage.damage import Unreadable
from tinysns.storage.lookups import Lookups
from tinysns.storage.parts import PARTS
from tinysns.storage.state import StateMachine
from tinysns.wire.v1 import master_pb2 as pb
from tinysns.wire.v1 import master_pb2_grpc

TRANSFER_SECONDS = 2.0
# A request for another leader waits until this one has led for so long. Each transfer delays writers by some
# milliseconds, and frequent requests must not stop them.
MIN_LEADING_SECONDS = 1.0
# A new member needs the entry that added it. Standbys and readers apply that a moment after the leader.
CATCH_UP_SECONDS = 0.3
# Some hundred small entries, which take a few milliseconds to decode.
MAX_LOG_PAGE_BYTES = 32 * 1024
# A digest reads the whole state, and anybody may request one. Beyond the burst, digests wait for their share of a core.
DIGEST_CPU_SHARE, DIGEST_BURST_CPU_SECONDS = 0.05, 1.0


class MasterService(master_pb2_grpc.MasterServicer):
    """The handlers of tinysns.v1.Master."""

    def __init__(
        self,
        settings: MasterSettings,
        cluster_id: str,
        incarnation: int,
        replica: Replica,
        members: Members,
        levels: Levels,
        state: StateMachine,
        lookups: Lookups,
        counters: Counters,
        router_links: RouterLinks,
        node: raftnode.Node,
        repairs: RecentRepairs,
        on_bad_disk: Callable[[Exception], None],
    ) -> None:
        self._node, self._repairs, self._on_bad_disk = node, repairs, on_bad_disk
        self._settings, self._cluster_id, self._incarnation = settings, cluster_id, incarnation
        self._started_unix_ns = time.time_ns()  # for display
        self._replica, self._members, self._levels, self._state = replica, members, levels, state
        self._counters, self._router_links = counters, router_links
        self._lookups, self._digest = lookups, SingleFlight(self._paced_digest)
        self._digests_paid_at = -math.inf  # when DIGEST_CPU_SHARE has made up for all earlier digests
        self._copies = SnapshotSender(self._copy_to, settings.data / "state")
        self._addresses = {m.node: m.address for m in settings.members}

    async def FetchState(self, request: pb.FetchStateRequest, context: AnyContext) -> None:
        name = self._settings.name
        self._require_cluster(request.cluster_id)
        self._require_right_data()
        if self._replica.disk_is_stalled:
            sentence = f"{name} cannot make a snapshot while its disk is stalled; try another master"
            raise CallFailed(StatusCode.UNAVAILABLE, "DISK_STALLED", sentence)
        if self._replica.applied_index < request.at_least_index:
            await asyncio.sleep(CATCH_UP_SECONDS)
        if self._replica.applied_index < request.at_least_index:
            sentence = f"{name} is at {self._replica.applied_index}, behind {request.at_least_index}"
            raise CallFailed(StatusCode.UNAVAILABLE, "BEHIND", sentence)
        if not self._copies.is_there and not self._has_space_for_snapshot():
            sentence = f"{name} has no room for a snapshot; make room on the disk of {self._settings.data}"
            raise CallFailed(StatusCode.UNAVAILABLE, "NO_ROOM", sentence)

        async def write(chunk: pb.StateChunk) -> None:
            self._require_right_data()  # a transfer can take minutes
            if chunk.copy_id:
                chunk.sources.extend(self._replica.data.sources)
            await context.write(chunk)

        try:
            await self._copies.send(request, write)
        except TooManyTransfers as e:
            sentence = f"{name}: {e}; try another master, or try again later"
            raise CallFailed(StatusCode.RESOURCE_EXHAUSTED, "BUSY", sentence) from None
        except TimeoutError:
            sentence = f"{name}: the snapshot was not read for {snapshot_sender.STILL_SECONDS:g} s; try again"
            raise CallFailed(StatusCode.DEADLINE_EXCEEDED, "STOOD_STILL", sentence) from None

    async def GetSlice(self, request: pb.SliceRequest, context: AnyContext) -> pb.SliceDigests:
        self._require_cluster(request.cluster_id)
        return await self._replica.data.digests(request)

    async def ReportSlice(self, request: pb.SliceReport, context: AnyContext) -> pb.SliceReportReply:
        self._require_cluster(request.cluster_id)
        await self._replica.data.take_report(request)
        return pb.SliceReportReply()

    def _copy_to(self, target: Path) -> int:
        try:
            return self._state.copy_to(target)
        except Unreadable as e:
            self._on_bad_disk(e)
            raise

    def _require_cluster(self, cluster_id: str) -> None:
        if cluster_id != self._cluster_id:
            sentence = f"this master belongs to cluster {self._cluster_id}, not {cluster_id or '(none)'}"
            raise CallFailed(StatusCode.FAILED_PRECONDITION, "FOREIGN_MEMBER", sentence)

    def _require_right_data(self) -> None:
        if cause := self._replica.data.cause:
            raise CallFailed(StatusCode.DATA_LOSS, "DATA_DIFFERS", f"{cause.sentence}; try another master")

    def _has_space_for_snapshot(self) -> bool:
        copy_bytes = self._state.database().stat().st_size
        return self._replica.status().free_bytes - copy_bytes >= self._settings.reserve_mb << 20

    async def GetStatus(self, request: pb.StatusRequest, context: AnyContext) -> pb.MasterStatus:
        return self._status()

    def figures(self) -> Iterator[Figure]:
        """Return the Prometheus metrics."""
        return _figures(self._status(), self._counters.requests)

    def _status(self) -> pb.MasterStatus:
        settings, replica, counters = self._settings, self._replica, self._counters
        status, view, group = replica.status(), replica.view, self._members.now()
        return pb.MasterStatus(
            name=settings.name,
            address=settings.listen,
            node=settings.node,
            cluster_id=self._cluster_id,
            incarnation=self._incarnation,
            pid=os.getpid(),
            serving=not replica.problem,
            aside=replica.is_aside,
            problem=replica.problem or replica.no_space,
            cause=encode_problem(replica.cause),
            link_cause=encode_problem(replica.link_cause),
            load_cause=encode_problem(counters.saturation.cause),
            data_cause=encode_problem(replica.data.cause),
            has_checksums=self._state.has_checksums,
            checksum_cause=encode_problem(replica.converter.cause),
            recent_repairs=self._repairs.count,
            repair_cause=encode_problem(self._repairs.cause),
            compared_seconds_ago=replica.data.compared_seconds_ago,
            role=pb.Role.Name(view.role),
            leader=view.leader,
            leader_address=self._addresses.get(view.leader, ""),
            term=view.term,
            first_index=status.first,
            last_index=status.last,
            commit_index=status.commit,
            applied_index=replica.applied_index,
            users=self._state.users,
            posts_delivered=counters.posts_delivered,
            open_streams=counters.open_streams,
            local_reads=counters.local_reads,
            forwarded_writes=status.forwarded,
            local_writes=status.local,
            snapshots_installed=replica.snapshots_installed,
            free_bytes=status.free_bytes,
            free_inodes=status.free_inodes,
            resident_bytes=resident_bytes(),
            release=__version__,
            started_unix_ns=self._started_unix_ns,
            fsyncs=status.fsyncs,
            turns=status.turns,
            wakes=status.wakes,
            pending_writes=status.pending,
            fsync_usual_ms=status.fsync_usual_ms,
            log_bytes=status.log_bytes,
            voters=sorted(group.voters),
            learners=sorted(group.learners),
            router_problems=map(with_remedy, self._router_links.problems),
            router_causes=filter(None, map(encode_problem, self._router_links.problems)),
            short_of_space=replica.is_short,
            retention_posts=settings.retention_posts,
            level=self._state.level,
            release_level=NEWEST,
            reader=not settings.me.votes,
            listed=[pb.ListedMember(name=m.name, node=m.node, reader=not m.votes) for m in settings.members],
            next_node=status.next_node if group.voters else 0,
        )

    async def GetDigest(self, request: pb.DigestRequest, context: AnyContext) -> pb.StateDigest:
        applied_index, sha256 = await self._digest.get()
        return pb.StateDigest(applied_index=applied_index, sha256=sha256)

    async def _paced_digest(self) -> tuple[int, str]:
        await asyncio.sleep(
            max(0, self._digests_paid_at - DIGEST_BURST_CPU_SECONDS / DIGEST_CPU_SHARE - time.monotonic())
        )
        return await asyncio.to_thread(self._charged_digest)

    def _charged_digest(self) -> tuple[int, str]:
        paid_at, began = max(self._digests_paid_at, time.monotonic()), time.thread_time()
        try:
            return self._lookups.digest()
        finally:
            self._digests_paid_at = paid_at + (time.thread_time() - began) / DIGEST_CPU_SHARE

    async def TransferLeadership(
        self, request: pb.TransferLeadershipRequest, context: AnyContext
    ) -> pb.TransferLeadershipReply:
        await asyncio.sleep(MIN_LEADING_SECONDS - self._replica.leading_seconds)
        try:
            view = await self._replica.transfer_leadership(TRANSFER_SECONDS)
        except TimeoutError:
            sentence = f"no other master took leadership over within {TRANSFER_SECONDS:.0f} s; see `sns status`"
            raise CallFailed(StatusCode.UNAVAILABLE, "NO_SUCCESSOR", sentence, definite=False) from None
        return pb.TransferLeadershipReply(leader=view.leader, term=view.term)

    async def ChangeMember(self, request: pb.ChangeMemberRequest, context: AnyContext) -> pb.ChangeMemberReply:
        try:
            group = await self._members.change(request.node, Part(request.part))
        except TimeoutError:
            sentence = f"{self._settings.name} has not applied the change yet; try again"
            raise CallFailed(StatusCode.UNAVAILABLE, "NOT_YET", sentence, definite=False) from None
        return pb.ChangeMemberReply(voters=sorted(group.voters), learners=sorted(group.learners))

    async def RaiseLevel(self, request: pb.RaiseLevelRequest, context: AnyContext) -> pb.RaiseLevelReply:
        try:
            await self._levels.rise()
        except (NotServing, Overloaded) as e:
            raise failed(e, definite=True) from None
        except TimeoutError:
            sentence = f"{self._settings.name} has not applied the new level yet; try again"
            raise CallFailed(StatusCode.UNAVAILABLE, "NOT_YET", sentence, definite=False) from None
        return pb.RaiseLevelReply()

    async def GetLog(self, request: pb.LogRequest, context: AnyContext) -> pb.LogPage:
        name = self._settings.name
        if self._settings.tls is None:  # operators then share the port of clients
            sentence = f"{name} shows its log only to operators with a certificate; deploy with TLS"
            raise CallFailed(StatusCode.PERMISSION_DENIED, "STRANGER", sentence)
        entries = await asyncio.to_thread(self._node.read_log, request.after_index, MAX_LOG_PAGE_BYTES)
        if entries is None:
            sentence = f"{name} cannot read its log after entry {request.after_index}; try again"
            raise CallFailed(StatusCode.UNAVAILABLE, "NOT_YET", sentence)
        return pb.LogPage(entries=[summarize(*entry) for entry in entries], last_index=self._node.status().last)


def figures_of_repair(recent_repairs: int, *, is_serving: bool = False) -> Iterator[Figure]:
    """Yield the metrics that a master also has while it repairs its database."""
    yield Figure("tinysns_master_serving", is_serving, "1 if it serves clients")
    yield Figure("tinysns_master_recent_repairs", recent_repairs, "Repairs of its database, until a day without one")


def _figures(status: pb.MasterStatus, requests: Requests) -> Iterator[Figure]:
    """Yield the metrics of a master."""
    yield from figures_of_repair(status.recent_repairs, is_serving=status.serving)
    yield Figure("tinysns_master_aside", status.aside, "1 if it has stepped aside: working, but too slow to serve")
    refuses = status.serving and bool(status.problem)
    yield Figure("tinysns_master_refusing_posts", refuses, "1 if it rejects posts because disks are nearly full")
    load = status.load_cause.code
    yield Figure("tinysns_master_overloaded", load == Code.OVERLOADED, "1 if reads keep queueing")
    yield Figure("tinysns_master_writes_overloaded", load == Code.WRITES_OVERLOADED, "1 if writes keep queueing")
    yield Figure(
        "tinysns_master_requests_total",
        requests.totals,
        "User requests, excluding health checks, by method (posts_page, users_page, list, history, timeline, write)"
        " and outcome (ok, invalid, shed, cancelled, unavailable, error)",
        labels=("method", "outcome"),
    )
    yield Figure(
        "tinysns_master_request_duration_seconds",
        requests.latencies,
        "Latency histogram of successful requests, by kind (read, write). A history or timeline counts until"
        " its first message",
        labels=("kind",),
    )
    yield from _figures_of_data(status)
    yield Figure("tinysns_master_leading", status.role == pb.LEADER, "1 if it is the leader")
    yield Figure("tinysns_master_term", status.term, "Raft term, which grows with each election")
    yield Figure("tinysns_master_voters", len(status.voters), "Voters, according to its log")
    yield Figure("tinysns_master_readers", len(status.learners), "Non-voting members, according to its log")
    yield Figure("tinysns_master_voting", status.node in status.voters, "1 if it votes, according to its log")
    yield Figure("tinysns_master_last_index", status.last_index, "Last index in its log")
    yield Figure("tinysns_master_commit_index", status.commit_index, "Last index known to be committed")
    yield Figure("tinysns_master_applied_index", status.applied_index, "Last index applied to its database")
    yield Figure("tinysns_master_log_bytes", status.log_bytes, "Size of its log files")
    yield Figure("tinysns_master_log_fsyncs_total", status.fsyncs, "Log writes synced to disk")
    yield Figure("tinysns_master_log_fsync_seconds", status.fsync_usual_ms / 1000, "Recent log write latency")
    yield Figure("tinysns_master_disk_free_bytes", status.free_bytes, "Free space on the data disk")
    yield Figure("tinysns_master_disk_free_inodes", status.free_inodes, "Free inodes on the data disk")
    yield Figure("tinysns_master_proposed_writes_total", status.local_writes, "Writes accepted as the leader")
    yield Figure("tinysns_master_forwarded_writes_total", status.forwarded_writes, "Writes forwarded to the leader")
    yield Figure("tinysns_master_pending_writes", status.pending_writes, "Writes accepted here but not yet committed")
    yield Figure(
        "tinysns_master_reads_total",
        status.local_reads,
        "Read barriers passed here: lists, pages, timeline opens, health checks and deletions",
    )
    yield Figure("tinysns_master_open_timelines", status.open_streams, "Timelines open here")
    yield Figure("tinysns_master_delivered_posts_total", status.posts_delivered, "Posts sent, counted per timeline")
    yield Figure("tinysns_master_users", status.users, "Number of users")
    yield Figure("tinysns_master_installed_states_total", status.snapshots_installed, "Snapshots installed")


def _figures_of_data(status: pb.MasterStatus) -> Iterator[Figure]:
    def by_table(code: Code) -> dict[tuple[str, ...], float]:
        found = [status.data_cause.fields["table"]] if status.data_cause.code == code else []
        return {(status.name, table): table in found for table in (*(part.table for part in PARTS.values()), *found)}

    yield Figure("tinysns_master_page_checksums", status.has_checksums, "1 if its database has page checksums")
    yield Figure(
        "tinysns_master_data_differs",
        by_table(Code.DATA_DIFFERS),
        "1 if this table, or an index of it, differs from the majority's, which playbooks/replace.yml repairs",
        labels=("master", "table"),
    )
    yield Figure(
        "tinysns_master_data_disputed",
        by_table(Code.DATA_DISPUTED),
        "1 if masters differ in this table, and no majority agrees",
        labels=("master", "table"),
    )
    yield Figure(
        "tinysns_master_comparison_age_seconds",
        status.compared_seconds_ago if status.HasField("compared_seconds_ago") else math.nan,
        "Time since all its data was last compared with that of the other masters; NaN before the first time",
    )
