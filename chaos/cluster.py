"""Asks the processes of the cluster for their status."""

import asyncio
import contextlib
from dataclasses import astuple, dataclass, field

import grpc

from chaos.inventory import Inventory, InventoryHost
from chaos.loop import complete
from tinysns.client import calls
from tinysns.client.status import ClusterStatus, Digest, MasterState, digest, master_state, router_state, slave_state
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import router_pb2

_ASK_SECONDS = 3.0  # as for `sns status`


@dataclass(frozen=True, slots=True)
class MasterView(MasterState):
    """The status of a master, and its host."""

    host: InventoryHost = field(kw_only=True)


@dataclass(frozen=True, slots=True)
class ClusterView(ClusterStatus):
    """The status of all processes of an inventory."""

    masters: tuple[MasterView, ...]

    @property
    def available(self) -> MasterView | None:
        """The leader with the newest term, if it serves."""
        return max((m for m in self.masters if m.leads and m.serving), key=lambda m: m.term, default=None)

    @property
    def term(self) -> int:
        """The newest term that a master reports."""
        return max(master.term for master in self.masters)

    def restarts_since(self, before: "ClusterView") -> int:
        """Count the masters that were restarted since `before`."""
        return sum(now.pid != was.pid for was, now in zip(before.masters, self.masters, strict=True))


class CatchingUp:
    """Checks whether all masters have applied what the leader had applied at the first check."""

    def __init__(self) -> None:
        self._goal = 0

    def missing(self, cluster: ClusterView) -> str:
        """Return "" once they have, else a sentence."""
        self._goal = self._goal or (cluster.available.applied_index if cluster.available else 0)
        behind = [master.name for master in cluster.masters if master.applied_index < self._goal]
        if not self._goal:
            return "no master leads"
        return f"the masters of {', '.join(behind)} have not caught up" if behind else ""


def look(inventory: Inventory) -> ClusterView:
    """Ask all processes for their status."""
    return complete(observe(inventory))


async def observe(inventory: Inventory) -> ClusterView:
    """Ask all processes for their status, inside an event loop."""
    masters, slaves, routers, backup_routers = await asyncio.gather(
        asyncio.gather(*(_master(host) for host in inventory.masters)),
        asyncio.gather(*(slave_state(host.slave, host.name) for host in inventory.masters)),
        asyncio.gather(*(router_state(host.router, name=host.name) for host in inventory.routers)),
        asyncio.gather(*(router_state(host.router, name=host.name) for host in inventory.backup_routers)),
    )
    return ClusterView(tuple(routers), tuple(masters), tuple(slaves), tuple(backup_routers))


async def _master(host: InventoryHost) -> MasterView:
    return MasterView(*astuple(await master_state(host.master, name=host.name)), host=host)


def digests(inventory: Inventory) -> dict[str, Digest]:
    """Return a digest of the state of each master that answers, by host name."""
    return complete(_digests(inventory))


async def _digests(inventory: Inventory) -> dict[str, Digest]:
    found = await asyncio.gather(*(digest(host.master) for host in inventory.masters), return_exceptions=True)
    return {host.name: one for host, one in zip(inventory.masters, found, strict=True) if isinstance(one, Digest)}


def routing_policy(inventory: Inventory) -> str:
    """Return the policy of the first router that answers, `available` or `balanced`; empty if none does."""
    return complete(_routing_policy(inventory))


async def _routing_policy(inventory: Inventory) -> str:
    for address in inventory.router_addresses:
        with contextlib.suppress(grpc.aio.AioRpcError):  # no answer: ask the next one
            async with open_channel(address) as channel:
                return (await calls.route(channel)(router_pb2.RouteRequest(), timeout=_ASK_SECONDS)).policy
    return ""
