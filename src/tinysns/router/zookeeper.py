"""Register a router in ZooKeeper, where course clients of 2026 look for servers. Loaded only if that is configured.

Clients hash their user to one of three "clusters", and take a server named CLUSTER_NUMBER. Every router serves every
user, so it registers in all three. A backup router registers only while the router is absent: it runs in a slave, and
its clients lose their timelines when that slave is killed. A failure of ZooKeeper never stops a router.
"""

import logging
import threading
from contextlib import suppress

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, KazooException, NodeExistsError, NoNodeError
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.protocol.states import KazooState

log = logging.getLogger(__name__)
logging.getLogger("kazoo").setLevel(logging.CRITICAL)  # it logs each attempt to connect

_PARENT = "/services/TinySNS-service"
_CLUSTERS = (1, 2, 3)
_ROUTER = 1  # the number of the router; backup routers have the following ones
_SESSION_SECONDS = 6.0  # ZooKeeper removes the nodes of a killed router after this time
# kazoo keeps the session while it reconnects, for about 8 s. It must give up: a server that has lost its data rejects
# the old session for ever.
_RECONNECT = {"max_tries": 12, "delay": 0.1, "max_delay": 1.0}
_UPDATE_SECONDS = 0.1  # the least time between two updates of the nodes
_RETRY_SECONDS = 1.0
_LEAVE_SECONDS = 1.0


class ZooKeeperNodes:
    """The ephemeral nodes of one router. kazoo blocks, so a thread keeps them.

    `servers`: "host:port,host:port". `number`: the router's place in the list of routers, from 1. `address`: the
    router's, for clients.
    """

    def __init__(self, servers: str, number: int, address: str) -> None:
        self._servers, self._number, self._address = servers, number, address.encode()
        self._stopping, self._wake = threading.Event(), threading.Event()
        self._problem = ""
        self._thread = threading.Thread(target=self._run, name="zookeeper", daemon=True)
        self._thread.start()

    def remove(self) -> None:
        """End the session. Block for a second at most: without an answer, the session expires by itself."""
        self._stopping.set()
        self._wake.set()
        self._thread.join(_LEAVE_SECONDS)

    def _run(self) -> None:
        while not self._stopping.is_set():
            try:
                self._keep_session()
            except (KazooException, KazooTimeoutError, OSError, ValueError) as e:
                self._report(f"{e!r}; check router_zookeeper")
            self._stopping.wait(_RETRY_SECONDS)

    def _keep_session(self) -> None:
        """Update the nodes after each change in ZooKeeper. Return when the session is lost, or the router stops."""
        client = KazooClient(self._servers, timeout=_SESSION_SECONDS, connection_retry=_RECONNECT)
        client.add_listener(self._on_change)
        try:
            client.start(_SESSION_SECONDS)
            while True:
                self._wake.clear()
                if self._stopping.is_set() or client.state == KazooState.LOST:
                    return
                with suppress(ConnectionLoss, NodeExistsError, NoNodeError):  # the listener or a watch wakes us again
                    problems = [self._update(client, cluster) for cluster in _CLUSTERS]
                    self._report(next(filter(None, problems), ""))
                self._wake.wait()
                self._stopping.wait(_UPDATE_SECONDS)
        finally:
            client.stop()
            client.close()

    def _update(self, client: KazooClient, cluster: int) -> str:
        """Create or delete this router's node in one cluster, and watch for changes. Return the problem, if any."""
        path = f"{_PARENT}/{cluster}_{self._number}"
        wanted = self._number == _ROUTER or not client.exists(f"{_PARENT}/{cluster}_{_ROUTER}", self._on_change)
        if not client.exists(path, self._on_change):
            if wanted:
                client.create(path, self._address, ephemeral=True, makepath=True)
                log.info("created %s in ZooKeeper at %s", path, self._servers)
            return ""
        address, node = client.get(path)
        if address != self._address:
            owner = address.decode(errors="replace") if address else "another program"  # kazoo: None without data
            return f"{path} belongs to {owner}; give each cluster its own ZooKeeper"
        if not wanted:
            client.delete(path)
            log.info("deleted %s in ZooKeeper at %s: the router is registered", path, self._servers)
        elif client.client_id and node.ephemeralOwner != client.client_id[0]:
            # The node would vanish with the session of an earlier incarnation. Clients must not see a gap.
            replacement = client.transaction()
            replacement.delete(path)
            replacement.create(path, self._address, ephemeral=True)
            replacement.commit()
        return ""

    def _on_change(self, _: object) -> None:
        self._wake.set()

    def _report(self, problem: str) -> None:
        if problem and problem != self._problem:
            log.warning("cannot register in ZooKeeper at %s: %s", self._servers, problem)
        self._problem = problem
