"""Look up the host names of routers. A client does this once, when it connects, so no failover waits for DNS.

Routers name all processes by IP address.
"""

import asyncio
import socket
import threading
from collections.abc import Sequence
from concurrent.futures import Future

from tinysns.domain.addresses import is_literal
from tinysns.runtime.tasks import start_task
from tinysns.runtime.time_limit import TimeLimit


async def look_up(routers: Sequence[str], seconds: float, error: type[Exception]) -> tuple[str, ...]:
    """Return the literal addresses of these routers, in their order. Raise `error` if there is none.

    Leave out names that are unknown, or whose look-up takes longer than `seconds`.
    """
    found = {router: [router] if is_literal(router) else [] for router in routers}
    reasons = {router: "no answer from DNS" for router, addresses in found.items() if not addresses}

    async def ask(router: str) -> None:
        try:
            async with TimeLimit(seconds):
                found[router] = await _addresses_from_thread(router)
        except socket.gaierror as e:
            reasons[router] = e.strerror or str(e)
        except OSError:  # includes TimeoutError
            pass

    if reasons:
        await asyncio.gather(*(start_task(f"look up {router}", ask(router)) for router in reasons))
    if not any(found.values()):
        tried = "; ".join(map(": ".join, reasons.items()))
        raise error(f"cannot look up any router ({tried}); check the name, or use an IP address")
    return tuple(dict.fromkeys(address for addresses in found.values() for address in addresses))


async def _addresses_from_thread(router: str) -> list[str]:
    """Call `addresses_of` in a thread of its own. Python's pools of threads close when the main thread ends."""
    addresses = Future[list[str]]()
    addresses.set_running_or_notify_cancel()  # a timeout cannot stop the thread

    def ask() -> None:
        try:
            addresses.set_result(addresses_of(router))
        except Exception as e:  # the caller raises it
            addresses.set_exception(e)

    threading.Thread(target=ask, name=f"look up {router}", daemon=True).start()
    return await asyncio.wrap_future(addresses)


def addresses_of(router: str) -> list[str]:
    """Return all literal addresses of a "host:port". This can block. Raise OSError."""
    if is_literal(router):
        return [router]
    name, _, port = router.rpartition(":")
    hosts = [str(address[0]) for *_, address in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)]
    return [f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for host in hosts]
