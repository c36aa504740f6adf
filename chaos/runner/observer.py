"""Records what has changed in each status of the cluster that the runner gets."""

from chaos.hosts.status import ClusterView
from chaos.records.record import RunRecorder


class Observer:
    """Remembers the earlier answers of one cluster."""

    def __init__(self, recorder: RunRecorder) -> None:
        self._recorder = recorder
        self._leaders: set[tuple[int, int]] = set()
        self._hosts: dict[int, str] = {}  # by node

    def see(self, cluster: ClusterView) -> ClusterView:
        """Record what is new in this status, and return it."""
        self._record_leaders(cluster)
        return cluster

    def _record_leaders(self, cluster: ClusterView) -> None:
        """Write each new pair of term and leader that the masters report."""
        self._hosts |= {master.node: master.name for master in cluster.masters}
        found = {(master.term, master.leader) for master in cluster.masters if master.leader}
        for term, node in sorted(found - self._leaders):
            self._recorder.write("leader", term=term, node=node, host=self._hosts.get(node, ""))
        self._leaders |= found
