"""Test the ports of another host for its `sns why`.

A host cannot test its own firewall. Its own calls pass, and so do connections from before the firewall was switched on.
"""

import asyncio
from collections.abc import Collection

from tinysns.runtime.settings import RouterSettings, SlaveSettings

CONNECT_SECONDS = 3.0  # enough to send a lost packet again


def addresses_in(settings: SlaveSettings | RouterSettings) -> set[str]:
    """Return the addresses of the cluster's processes that these settings list."""
    routing = settings.backup_router if isinstance(settings, SlaveSettings) else settings
    for_reports = routing.tls.routers if routing is not None and routing.tls is not None else ()
    of_members = (address for m in settings.members for address in (m.address, m.slave, m.peers, m.inner, m.tls))
    return {*of_members, *settings.routers, *settings.tls_routers, *for_reports} - {""}


async def closed(addresses: Collection[str]) -> set[str]:
    """Return the addresses that accept no new connection from this host."""
    accepted = await asyncio.gather(*map(_accepts, addresses))
    return {address for address, is_open in zip(addresses, accepted, strict=True) if not is_open}


async def _accepts(address: str) -> bool:
    ip, _, port = address.rpartition(":")
    try:
        async with asyncio.timeout(CONNECT_SECONDS):
            _, writer = await asyncio.open_connection(ip.strip("[]"), int(port))
    except OSError:
        return False
    writer.close()
    return True
