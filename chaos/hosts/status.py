"""Asks the processes of the cluster for their status.

tinysns/operators/health.py alone defines a healthy cluster, so that chaos runs, benchmarks, playbooks and `sns status`
agree. Like the playbooks, a chaos run also accepts masters that have stepped aside, or are overloaded.
"""

import asyncio
import contextlib
from collections.abc import Sequence
from dataclasses import dataclass

import grpc

from chaos.hosts.inventory import Inventory
from chaos.records.kinds import ProcessIdentity, Target
from chaos.waiting import NotYet, complete
from tinysns.domain.problems import Code
from tinysns.operators.health import findings_of
from tinysns.operators.states import MasterState, RouterState, SlaveState
from tinysns.operators.status import ClusterStatus, Digest, digest, master_state, router_state, slave_state
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import router_pb2

_ASK_SECONDS = 3.0  # as for `sns status`


@dataclass(frozen=True, slots=True)
class ClusterView(ClusterStatus):
    """The status of all processes of an inventory."""

    @property
    def serving_leader(self) -> MasterState | None:
        """The leader, if it serves."""
        return leader if (leader := self.leader) is not None and leader.serving else None

    @property
    def term(self) -> int:
        """The newest term that a master reports."""
        return max(master.term for master in self.masters)

    @property
    def aside(self) -> list[str]:
        """The hosts whose masters have stepped aside: they work, but are too slow to serve clients."""
        return [master.name for master in self.masters if master.aside]

    def obstacles(self) -> str:
        """Return "", or the problems that keep a chaos run from continuing."""
        found = (f for f in findings_of(self) if f.problem.code not in (Code.OVERLOADED, Code.WRITES_OVERLOADED))
        return "; ".join(f.sentence for f in found if not (f.spares_quorum and f.host in self.aside))

    def ready(self) -> "ClusterView":
        """Return this status. Raises NotYet if it has obstacles."""
        if obstacles := self.obstacles():
            raise NotYet(obstacles)
        return self

    def with_role(self, target: Target) -> Sequence[MasterState | SlaveState | RouterState]:
        """Return the processes that have this role."""
        if target.is_master:
            return [master for master in self.masters if self._role(master) is target]
        return self.slaves if target is Target.SLAVE else self.routers

    def process(self, target: Target, host: str) -> ProcessIdentity:
        """Return the master, slave or router of a host; all zero if it does not answer."""
        if target.is_master:
            found = {m.name: ProcessIdentity(m.pid, m.incarnation, m.term) for m in self.masters}
        else:
            found = {state.name: ProcessIdentity(state.pid) for state in self.with_role(target)}
        return found.get(host, ProcessIdentity())

    def healthy(self) -> "ClusterView":
        """Return this status. Raises NotYet if it has problems."""
        if problems := self.problems():
            raise NotYet("; ".join(problems))
        return self

    def _role(self, master: MasterState) -> Target:
        if master is self.serving_leader:
            return Target.LEADER
        return Target.READER if master.name in self.readers else Target.STANDBY


def look(inventory: Inventory) -> ClusterView:
    """Ask all processes for their status."""
    return complete(observe(inventory))


async def observe(inventory: Inventory) -> ClusterView:
    """Ask all processes for their status, inside an event loop."""
    masters, slaves, routers, backup_routers = await asyncio.gather(
        asyncio.gather(*(master_state(host.master, name=host.name) for host in inventory.masters)),
        asyncio.gather(*(slave_state(host.slave, host.name) for host in inventory.masters)),
        asyncio.gather(*(router_state(host.router, name=host.name) for host in inventory.routers)),
        asyncio.gather(*(router_state(host.router, name=host.name) for host in inventory.backup_routers)),
    )
    return ClusterView(tuple(routers), tuple(masters), tuple(slaves), tuple(backup_routers))


async def digests(inventory: Inventory) -> dict[str, Digest]:
    """Return a digest of the state of each master that answers, by host name."""
    found = await asyncio.gather(*(digest(host.master) for host in inventory.masters), return_exceptions=True)
    return {host.name: one for host, one in zip(inventory.masters, found, strict=True) if isinstance(one, Digest)}


async def routing_policy(inventory: Inventory) -> str:
    """Return the policy of the first router that answers, `available` or `balanced`; empty if none does."""
    for address in inventory.router_addresses:
        with contextlib.suppress(grpc.aio.AioRpcError):  # no answer: ask the next one
            async with open_channel(address) as channel:
                return (await calls.route(channel)(router_pb2.RouteRequest(), timeout=_ASK_SECONDS)).policy
    return ""
