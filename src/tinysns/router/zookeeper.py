"""Register a router in ZooKeeper, where course clients of 2026 look for servers. Loaded only if that is configured.

Clients hash their user to one of three "clusters", and take a server named CLUSTER_NUMBER. Every router serves every
user, so each one registers in all three. A failure of ZooKeeper never stops a router.
"""

import logging
import threading
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError

log = logging.getLogger(__name__)
logging.getLogger("kazoo").setLevel(logging.CRITICAL)  # it logs each attempt to connect

_PARENT = "/services/TinySNS-service"
_CLUSTERS = (1, 2, 3)
_SESSION_SECONDS = 6.0  # ZooKeeper removes the nodes of a killed router after this time
_RETRY_SECONDS = 1.0
_LEAVE_SECONDS = 1.0


class ZooKeeperNodes:
    """The ephemeral nodes of one router. kazoo blocks, so a thread keeps them.

    `servers`: "host:port,host:port". `number`: differs between routers. `address`: the router's, for clients.
    """

    def __init__(self, servers: str, number: int, address: str) -> None:
        self._servers, self._address = servers, address
        self._paths = [f"{_PARENT}/{cluster}_{number}" for cluster in _CLUSTERS]
        self._leaving, self._wake = threading.Event(), threading.Event()
        self._warned = False
        self._thread = threading.Thread(target=self._run, name="zookeeper", daemon=True)
        self._thread.start()

    def remove(self) -> None:
        """End the session. Block for a second at most: without an answer, the session expires by itself."""
        self._leaving.set()
        self._wake.set()
        self._thread.join(_LEAVE_SECONDS)

    def _run(self) -> None:
        while not self._leaving.is_set():
            try:
                self._keep_session()
            except (KazooException, KazooTimeoutError, OSError, ValueError) as e:
                if not self._warned:
                    log.warning("cannot register in ZooKeeper at %s: %r; check router_zookeeper", self._servers, e)
                self._warned = True
            self._leaving.wait(_RETRY_SECONDS)

    def _keep_session(self) -> None:
        """Create the nodes. Return when the connection breaks, or the router stops."""
        client = KazooClient(self._servers, timeout=_SESSION_SECONDS)
        try:
            client.start(_SESSION_SECONDS)
            self._wake.clear()
            client.add_listener(lambda _: self._wake.set())
            for path in self._paths:
                with suppress(NoNodeError):  # the node of a killed incarnation would vanish with its session
                    client.delete(path)
                client.create(path, self._address.encode(), ephemeral=True, makepath=True)
            log.info("registered in ZooKeeper at %s", self._servers)
            self._warned = False
            if not self._leaving.is_set():
                self._wake.wait()
        finally:
            client.stop()
            client.close()
