"""Query the status of all processes, and define when a cluster is healthy."""

import asyncio
from collections.abc import Callable, Iterator, MutableSequence, Sequence
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, TypeVar

import grpc
from google.protobuf.message import Message

from tinysns.client import calls
from tinysns.client.errors import Indefinite, Unreachable
from tinysns.client.reasons import no_router_answers, reason
from tinysns.rpc.channels import Opener, open_channel
from tinysns.rpc.tls import MASTER, ROUTER, opener_for_clients
from tinysns.runtime.recent_log import Entry
from tinysns.wire.v1 import master_pb2, router_pb2, slave_pb2

SLAVE_PORT = 3012
_ANSWER_SECONDS = 3.0  # a process on a busy machine answers late
_RECENT_LOG_SECONDS = 5.0
_DIGEST_SECONDS = 120.0  # a digest reads the whole state
_TRANSFER_LEADERSHIP_SECONDS = 10.0
_ROLES = {number: name.lower() for name, number in master_pb2.Role.items()}

Request = TypeVar("Request")
Reply = TypeVar("Reply")
Call = Callable[[grpc.aio.Channel], "grpc.aio.UnaryUnaryMultiCallable[Request, Reply]"]

# These classes list the fields of `sns status --json`, in its order. The proto files describe them. `unreachable` is
# the reason why a process did not answer. In that case, only `address` and `name` are known.


@dataclass(frozen=True, slots=True)
class KnownMaster:
    """A master as a router sees it."""

    address: str
    name: str
    connected: bool
    slave: str = ""
    applied_index: int = 0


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

    @property
    def leads(self) -> bool:
        return self.role == "leader"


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


State = TypeVar("State", KnownMaster, MasterState, SlaveState)


@dataclass(frozen=True, slots=True)
class ClusterStatus:
    """All processes at about the same moment. `masters` and `slaves` have the same order: by host."""

    routers: tuple[RouterState, ...]
    masters: tuple[MasterState, ...]
    slaves: tuple[SlaveState, ...]
    backup_routers: tuple[RouterState, ...] = ()  # in the order in which clients get them

    @property
    def leader(self) -> MasterState | None:
        """The leader with the highest term. A master that was replaced may still report that it leads."""
        return max((m for m in self.masters if m.leads), key=lambda m: m.term, default=None)

    def problems(self) -> tuple[str, ...]:
        """Return one sentence for each reason why the cluster is not healthy. If it is healthy, the result is empty.

        `sns status`, playbooks, chaos runs and benchmarks all use this definition.
        """
        return tuple(self._problems())

    def backup_router_of(self, slave: SlaveState) -> RouterState | None:
        """Return the backup router in this slave, or None if it has none."""
        host = slave.address.rpartition(":")[0]
        mine = (
            d for d in self.backup_routers if (d.name == slave.name if d.name else d.address.startswith(f"{host}:"))
        )
        return next(mine, None)

    def _problems(self) -> Iterator[str]:
        for what, routers in (("the router", self.routers), ("the backup router", self.backup_routers)):
            for r in routers:
                connected = {m.address for m in r.masters if m.connected}
                if r.unreachable:
                    yield f"{what} {r.address} does not answer: {r.unreachable}"
                    continue
                for m in self.masters:
                    if m.serving and m.address not in connected:
                        yield f"{what} {r.address} has no connection to the master {m.name}"
        for m in self.masters:
            if m.unreachable:
                yield f"the master {m.name or m.address} does not answer: {m.unreachable}"
            elif not m.serving:
                yield f"the master {m.name} does not serve: {m.problem or 'reason unknown'}"
            elif m.problem:
                yield f"the master {m.name} refuses posts: {m.problem}"
            for sentence in m.router_problems:
                yield f"the master {m.name} cannot report to a router: {sentence}"
        for s, m in zip(self.slaves, self.masters, strict=True):
            if s.unreachable:
                yield f"the slave {s.name or s.address} does not answer: {s.unreachable}"
            elif s.state != "serving":
                why = f": {s.master_problem}" if s.master_problem else ""
                yield f"the slave {s.name} reports that its master is {s.state}{why}"
            elif not m.unreachable and s.master_pid != m.pid:
                yield f"the slave {s.name} watches pid {s.master_pid}, but its master has pid {m.pid}"
        if not self.masters:
            yield "no router knows any master"
        elif self.leader is None:
            yield "no master leads: writes wait"
        elif 0 < len(self.leader.voters) < len(self.masters):
            yield "not all masters are members: finish with ansible-playbook playbooks/replace.yml"
        elif len(self.leader.voters) > len(self.masters):
            yield (
                f"only {len(self.masters)} of {len(self.leader.voters)} masters have reported to the routers:"
                " see `journalctl -u tinysns-slave` on the hosts that are not listed"
            )
        elif len({(m.leader, m.term) for m in self.masters if m.serving}) > 1:
            yield "the masters do not agree on the leader"


@dataclass(frozen=True, slots=True)
class Digest:
    """Hash of the state of a master. At the same `applied_index`, masters with the same state have the same hash."""

    applied_index: int
    sha256: str


async def cluster_status(routers: Sequence[str], ca: str | Path | None = None) -> ClusterStatus:
    """Query the routers for the masters, and every process for its status.

    A process that does not answer within 3 s is listed with the reason.

    `routers`: one is enough, because it names the others.
    `ca`: as in `Client`. Slaves are always queried without TLS.
    Raise Unreachable if no router answers.
    """
    known, backup_routers = await _routers(routers, ca)
    masters_known = [master for router in (*known, *backup_routers) for master in router.masters]
    names = {master.address: master.name for master in masters_known}
    slaves_known = {master.address: master.slave for master in masters_known if master.slave}
    addresses = sorted(names, key=lambda address: (names[address], address))
    masters, slaves = await asyncio.gather(
        asyncio.gather(*(master_state(address, ca, names[address]) for address in addresses)),
        asyncio.gather(
            *(slave_state(slaves_known.get(address) or _usual_slave(address), names[address]) for address in addresses)
        ),
    )
    return ClusterStatus(known, tuple(masters), tuple(slaves), backup_routers)


async def master_state(master: str, ca: str | Path | None = None, name: str = "") -> MasterState:
    """Query the master at this address. `name`: name of its host, returned if the master does not answer."""
    to_master = opener_for_clients(ca, MASTER)
    try:
        reply = await _ask(master, calls.master_status, master_pb2.StatusRequest(), _ANSWER_SECONDS, to_master)
    except grpc.aio.AioRpcError as e:
        return MasterState(master, reason(e), name)
    return _state(MasterState, reply, address=master, role=_ROLES.get(reply.role, f"role {reply.role}"))


async def slave_state(slave: str, name: str = "") -> SlaveState:
    """Query the slave at this address. `name`: name of its host, returned if the slave does not answer."""
    try:
        reply = await _ask(slave, calls.slave_status, slave_pb2.SlaveStatusRequest(), _ANSWER_SECONDS)
    except grpc.aio.AioRpcError as e:
        return SlaveState(slave, reason(e), name)
    return _state(SlaveState, reply, address=slave)


async def router_state(router: str, ca: str | Path | None = None, name: str = "") -> RouterState:
    """Query the router or backup router at this address. `name`: name of its host, returned if it does not answer."""
    to_router = opener_for_clients(ca, ROUTER)
    try:
        reply = await _ask(router, calls.known_masters, router_pb2.MastersRequest(), _ANSWER_SECONDS, to_router)
    except grpc.aio.AioRpcError as e:
        return RouterState(router, reason(e), name)
    return RouterState(
        address=router,
        name=reply.router_name or name,
        pid=reply.router_pid,
        started_unix_ns=reply.router_started_unix_ns,
        masters=tuple(_state(KnownMaster, m.state, address=m.address, connected=m.connected) for m in reply.masters),
        routers=tuple(reply.routers),
    )


async def diary_of(slave: str) -> tuple[Entry, ...]:
    """Return the recent logs of a slave and its master, oldest entries first. Raise Unreachable."""
    try:
        reply = await _ask(slave, calls.slave_diary, slave_pb2.DiaryRequest(), _RECENT_LOG_SECONDS)
    except grpc.aio.AioRpcError as e:
        raise Unreachable(f"the slave {slave} did not return its recent log: {reason(e)}") from None
    return tuple(Entry(e.at, e.kind, e.pid, e.level, e.text, e.leader, e.term) for e in reply.entries)


async def digest(master: str) -> Digest:
    """Return the digest of all data that clients can see on this master. Raise Unreachable."""
    try:
        reply = await _ask(master, calls.master_digest, master_pb2.DigestRequest(), _DIGEST_SECONDS)
    except grpc.aio.AioRpcError as e:
        raise Unreachable(f"the master {master} returned no digest: {reason(e)}") from None
    return Digest(reply.applied_index, reply.sha256)


async def transfer_leadership(master: str, to_master: Opener = open_channel) -> tuple[int, int]:
    """Let this master hand over leadership. Return the node id of the new leader, and its term.

    `to_master`: opens a channel to a master, with an operator's certificate if the cluster has certificates.
    Raise Indefinite if the call fails, because the master may have handed over.
    """
    request = master_pb2.TransferLeadershipRequest()
    try:
        reply = await _ask(master, calls.transfer_leadership, request, _TRANSFER_LEADERSHIP_SECONDS, to_master)
    except grpc.aio.AioRpcError as e:
        raise Indefinite(f"the master {master} may not have handed over: {reason(e)}") from None
    return reply.leader, reply.term


async def _routers(
    given: Sequence[str], ca: str | Path | None
) -> tuple[tuple[RouterState, ...], tuple[RouterState, ...]]:
    """Return the routers and the backup routers. If no router reports which is which, all count as routers."""
    states = dict(zip(given, await _ask_routers(given, ca), strict=True))
    if all(router.unreachable for router in states.values()):
        raise no_router_answers({address: router.unreachable for address, router in states.items()})
    named = list(dict.fromkeys(address for state in states.values() for address in state.routers))
    more = [address for address in named if address not in states]
    states |= zip(more, await _ask_routers(more, ca), strict=True)
    backup_routers = tuple(states[address] for address in named[1:])
    return tuple(state for state in states.values() if state not in backup_routers), backup_routers


async def _ask_routers(addresses: Sequence[str], ca: str | Path | None) -> list[RouterState]:
    return await asyncio.gather(*(router_state(address, ca) for address in addresses))


async def _ask(
    address: str, call: "Call[Request, Reply]", request: Request, answer_seconds: float, to_it: Opener = open_channel
) -> Reply:
    async with to_it(address) as channel:
        return await call(channel)(request, timeout=answer_seconds)


def _state(kind: type[State], reply: Message, **others: Any) -> State:
    """Create a `kind`, with its fields from `others` or else from `reply`."""
    values = {f.name: getattr(reply, f.name) for f in fields(kind) if f.name in reply.DESCRIPTOR.fields_by_name}
    frozen: dict[str, Any] = {name: tuple(v) if isinstance(v, MutableSequence) else v for name, v in values.items()}
    return kind(**frozen | others)


def _usual_slave(master: str) -> str:
    """Return the address of the slave on the same host, if it has the default port."""
    return f"{master.rpartition(':')[0]}:{SLAVE_PORT}"
