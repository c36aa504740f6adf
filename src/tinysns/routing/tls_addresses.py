"""Translate addresses for clients that ask a router over TLS: they need the TLS ports.

All other code identifies masters and routers by their plain addresses, even if the plain ports are closed.
"""

from collections.abc import Sequence

from tinysns.rpc.callers import Context
from tinysns.rpc.tls import came_over_tls
from tinysns.runtime.settings import Member
from tinysns.wire.v1 import router_pb2 as pb


class TlsAddresses:
    """The plain and TLS addresses of all masters and routers. `tls_routers`: in the order of `routers`, or empty."""

    def __init__(self, members: Sequence[Member], routers: Sequence[str], tls_routers: Sequence[str]) -> None:
        known = [*((m.address, m.tls) for m in members), *zip(routers, tls_routers, strict=False)]
        self._tls = {plain: tls for plain, tls in known if tls}
        self._plain = {tls: plain for plain, tls in self._tls.items()}

    def plain(self, address: str) -> str:
        """Return the plain address for a TLS address. Return other addresses unchanged."""
        return self._plain.get(address, address)

    def route(self, route: pb.Route, context: Context) -> pb.Route:
        """Change the addresses in the route to those that this client needs, and return the route."""
        if self._tls and came_over_tls(context):
            route.primary, route.leader = self._of(route.primary), self._of(route.leader)
            for addresses in (route.backups, route.routers, route.dead):
                addresses[:] = map(self._of, addresses)
        return route

    def masters(self, masters: pb.Masters, context: Context) -> pb.Masters:
        """Change the addresses in `masters` to those that this client needs, and return `masters`."""
        if self._tls and came_over_tls(context):
            for master in masters.masters:
                master.address, master.state.leader = self._of(master.address), self._of(master.state.leader)
            masters.routers[:] = map(self._of, masters.routers)
        return masters

    def _of(self, address: str) -> str:
        return self._tls.get(address, address)
