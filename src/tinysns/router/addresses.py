"""Translate the addresses of masters and routers for a client: to TLS ports, and to public addresses.

Inside the service, both are named by their private addresses without TLS, even if those ports are closed.

A client gets private addresses if it runs on a host of the cluster, or reports that it calls the router's private
address. All others get the public ones, with the same ports. So no process of the cluster needs a way back through the
NAT. A host without a public address is always named by its private one.

The private IP ranges cannot decide this: behind a port forwarder, an outside client seems to come from one of them.
"""

from collections.abc import Callable
from typing import TypeAlias

from tinysns.rpc.callers import peer_host
from tinysns.rpc.failures import AnyContext
from tinysns.rpc.sockets import host_of
from tinysns.rpc.tls import came_over_tls
from tinysns.runtime.settings import RouterSettings

Translate: TypeAlias = Callable[[str], str]
"""Returns the address that one client needs. An unknown or empty address stays as it is."""


class Addresses:
    """All addresses of the masters and routers in these settings."""

    def __init__(self, settings: RouterSettings) -> None:
        self._tls = {member.address: member.tls for member in settings.members if member.tls}
        self._tls.update(zip(settings.routers, settings.tls_routers, strict=False))
        named = (*(member.address for member in settings.members), *settings.routers, settings.listen)
        self._hosts = {host_of(address) for address in named}
        self.own_tls = self._tls.get(settings.listen, "")
        """the address of this router for TLS; empty if it has none"""
        self._own = (settings.listen, self.own_tls or settings.listen)
        public_ips = {host_of(member.address): member.public for member in settings.members if member.public}
        self._public = {
            address: _with_ip(address, ip)
            for address in (*named, *self._tls.values(), *(member.slave for member in settings.members))
            if public_ips and (ip := public_ips.get(host_of(address)))
        }
        self._plain = {form: a for a in named for port in (a, self.tls(a)) for form in (port, self.public(port))}

    def tls(self, address: str) -> str:
        return self._tls.get(address, address)

    def public(self, address: str) -> str:
        return self._public.get(address, address)

    def plain(self, address: str) -> str:
        """Undo any translation."""
        return self._plain.get(address, address)

    def for_client(self, context: AnyContext, called: str) -> Translate:
        """Return the translation for the caller. `called`: its address of this router; empty if it reports none."""
        to_network = self.for_course_client(context) if called not in self._own else _unchanged
        return (lambda address: to_network(self.tls(address))) if self._tls and came_over_tls(context) else to_network

    def for_course_client(self, context: AnyContext) -> Translate:
        """Return the translation for a caller that reports nothing, and needs the ports without TLS."""
        return self.public if self._public and peer_host(context) not in self._hosts else _unchanged


def _unchanged(address: str) -> str:
    return address


def _with_ip(address: str, ip: str) -> str:
    port = address.rpartition(":")[2]
    return f"[{ip}]:{port}" if ":" in ip else f"{ip}:{port}"
