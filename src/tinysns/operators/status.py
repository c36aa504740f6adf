"""Query the status of all processes. health.py defines when a cluster is healthy."""

import asyncio
import re
from collections.abc import Callable, MutableSequence, Sequence
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, TypeVar

import grpc
from google.protobuf.message import Message

from tinysns.client._links.lookup import look_up
from tinysns.client._links.reasons import no_router_answers, reason
from tinysns.client.errors import Indefinite, Unreachable
from tinysns.operators.advice import DEPLOYED, PLAYGROUND, Advice
from tinysns.operators.health import problems_of
from tinysns.operators.states import KnownMaster as KnownMaster
from tinysns.operators.states import ListedMaster as ListedMaster
from tinysns.operators.states import MasterState as MasterState
from tinysns.operators.states import RouterState as RouterState
from tinysns.operators.states import SlaveState as SlaveState
from tinysns.rpc import calls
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
# Masters up to release 0.4.0 end these sentences with a duration that never grows.
_FROZEN_DURATION = re.compile(r"(with a leader|fetching a snapshot|has not returned) for [\d.]+ s$")

Request = TypeVar("Request")
Reply = TypeVar("Reply")
Call = Callable[[grpc.aio.Channel], "grpc.aio.UnaryUnaryMultiCallable[Request, Reply]"]
State = TypeVar("State", KnownMaster, ListedMaster, MasterState, SlaveState)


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
        return tuple(name for name in sorted(self.listed) if name not in {m.name for m in self.masters})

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
        return sum((m.serving or m.aside) and m.node in self.voters for m in self.masters) - (len(self.voters) // 2 + 1)

    @property
    def advice(self) -> Advice:
        return advice_for([slave.address for slave in self.slaves])

    @property
    def _best_informed(self) -> MasterState:
        answering = (m for m in self.masters if not m.unreachable)
        return self.leader or max(answering, key=lambda m: (m.term, m.applied_index), default=MasterState(""))

    def problems(self) -> tuple[str, ...]:
        """Return why the cluster is not healthy: the cause, then one line for each host. Else the result is empty.

        `sns status`, playbooks, chaos runs and benchmarks all use this definition.
        """
        return tuple(problem.sentence for problem in problems_of(self))

    def host_of(self, router: RouterState) -> str:
        """Return the name of a router's host, or its IP address if the name is unknown."""
        ip = router.address.rpartition(":")[0]
        names = [m.name for m in self.masters if m.address.startswith(f"{ip}:")]
        if router.name or (len(names) == 1 and self.advice is DEPLOYED):
            return router.name or names[0]
        # The hosts of a playground share an address. Their routers are in the order of their names.
        hosts = {one.address: f"h{n}" for n, one in enumerate(self.all_routers, start=1)}
        is_in_order = all(one.name in ("", hosts[one.address]) for one in self.all_routers)
        return hosts[router.address] if self.advice is PLAYGROUND and is_in_order else ip

    @property
    def all_routers(self) -> tuple[RouterState, ...]:
        return *self.routers, *self.backup_routers

    def backup_router_of(self, slave: SlaveState) -> RouterState | None:
        """Return the backup router in this slave, or None if it has none."""
        return next((router for router in self.backup_routers if self.host_of(router) == slave.name), None)


@dataclass(frozen=True, slots=True)
class Digest:
    """Hash of the state of a master. At the same `applied_index`, masters with the same state have the same hash."""

    applied_index: int
    sha256: str


def advice_for(slaves: Sequence[str]) -> Advice:
    """Tell the place by the addresses of its slaves. A playground has them on loopback, and not at the default port."""
    is_local = all(slave.startswith("127.0.0.1:") and slave != _usual_slave(slave) for slave in slaves)
    return PLAYGROUND if slaves and is_local else DEPLOYED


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
    return state_in(reply, master)


def state_in(reply: master_pb2.MasterStatus, master: str) -> MasterState:
    """Convert the reply of the master at this address."""
    role, listed = _ROLES.get(reply.role, f"role {reply.role}"), tuple(_state(ListedMaster, m) for m in reply.listed)
    problem = _FROZEN_DURATION.sub(r"\1", reply.problem)
    return _state(MasterState, reply, address=master, role=role, listed=listed, problem=problem)


async def slave_state(slave: str, name: str = "") -> SlaveState:
    """Query the slave at this address. `name`: name of its host, returned if the slave does not answer."""
    try:
        reply = await _ask(slave, calls.slave_status, slave_pb2.SlaveStatusRequest(), _ANSWER_SECONDS)
    except grpc.aio.AioRpcError as e:
        return SlaveState(slave, reason(e), name)
    return _state(SlaveState, reply, address=slave, master_problem=_FROZEN_DURATION.sub(r"\1", reply.master_problem))


async def router_state(router: str, ca: str | Path | None = None, name: str = "") -> RouterState:
    """Query the router or backup router at this address. `name`: name of its host, returned if it does not answer."""
    to_router = opener_for_clients(ca, ROUTER)
    request = router_pb2.MastersRequest(router=router)  # behind a NAT, this selects the public addresses
    try:
        reply = await _ask(router, calls.known_masters, request, _ANSWER_SECONDS, to_router)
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


async def recent_log_of(slave: str) -> tuple[Entry, ...]:
    """Return the recent logs of a slave and its master, oldest entries first. Raise Unreachable."""
    try:
        reply = await _ask(slave, calls.slave_recent_log, slave_pb2.DiaryRequest(), _RECENT_LOG_SECONDS)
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
    addresses = await look_up(given, _ANSWER_SECONDS)
    states = dict(zip(addresses, await _ask_routers(addresses, ca), strict=True))
    if all(router.unreachable for router in states.values()):
        raise no_router_answers({address: router.unreachable for address, router in states.items()})
    named = list(dict.fromkeys(address for state in states.values() for address in state.routers))
    # A host name can have further addresses, such as ::1, at which no router listens.
    states = {a: state for a, state in states.items() if not state.unreachable or a in given or a in named}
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
