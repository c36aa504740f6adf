"""Records what has changed in each status of the cluster that the runner gets."""

from collections.abc import Iterable

from chaos.hosts.status import ClusterView
from chaos.records.kinds import ProcessIdentity, Target
from chaos.records.record import RunRecorder

_PROCESSES = (Target.STANDBY, Target.SLAVE, Target.ROUTER)  # of a host; its master can have any role


class Observer:
    """Compares each status of one cluster with the earlier ones."""

    def __init__(self, recorder: RunRecorder) -> None:
        self._recorder = recorder
        self._leaders: set[tuple[int, int]] = set()
        self._hosts: dict[int, str] = {}  # by node
        self._processes: dict[tuple[Target, str], ProcessIdentity] = {}  # the last that answered, by role and host
        self._repairs: dict[str, int] = {}  # the recent repairs that each master last reported, by host
        self.silent: list[tuple[Target, str]] = []  # those that the last status lacks
        self._aside: list[str] = []  # in the last status
        self.targets: set[str] = set()  # hosts whose masters served before their fault, until they have recovered
        self.slow_hosts: set[str] = set()  # their masters have stepped aside without a fault of their own

    def see(self, cluster: ClusterView) -> ClusterView:
        """Record what is new in this status, and return it."""
        self._record_leaders(cluster)
        self._record_ends(cluster)
        self._aside = cluster.aside
        for host in cluster.aside:
            if host not in self.targets and host not in self.slow_hosts:
                self.slow_hosts.add(host)
                self._recorder.write("aside", host=host)
        self.silent = [place for place in self._processes if not cluster.process(*place).pid]
        return cluster

    def aim_at(self, hosts: Iterable[str]) -> None:
        """Name the masters that get a fault. Those that are aside already may stay so."""
        self.targets = set(hosts).difference(self._aside)

    def finish(self) -> None:
        """Record the processes that are still silent. Call this after waiting for them."""
        answering = {host for _, host in self._processes.keys() - self.silent}
        for target, host in self.silent:
            if host in answering:
                pid = self._processes[target, host].pid
                self._recorder.write("ended", noun=target.noun, host=host, pid=pid, is_replaced=False)
            else:  # the runner may have lost its own network
                sentence = f"at the end, the runner could not reach the {target.noun} of {host}"
                self._recorder.write("problem", sentence=sentence)
        self._recorder.write("watched", processes=len(self._processes))

    def _record_ends(self, cluster: ClusterView) -> None:
        reported = {master.name: master.recent_repairs for master in cluster.masters if master.pid}
        for target in _PROCESSES:
            states = cluster.masters if target.is_master else cluster.with_role(target)
            for host in (state.name for state in states if state.pid):
                now = cluster.process(target, host)
                was = self._processes.get((target, host), now)
                self._processes[target, host] = now
                if not now.is_same(was):
                    repairs = max(0, reported[host] - self._repairs[host]) if target.is_master else 0
                    times = max(1, now.incarnation - was.incarnation - repairs)  # a repair takes an incarnation
                    self._recorder.write(
                        "ended", noun=target.noun, host=host, pid=was.pid, times=times, repairs=repairs
                    )
        self._repairs |= reported

    def _record_leaders(self, cluster: ClusterView) -> None:
        """Write each new pair of term and leader that the masters report."""
        self._hosts |= {master.node: master.name for master in cluster.masters}
        found = {(master.term, master.leader) for master in cluster.masters if master.leader}
        for term, node in sorted(found - self._leaders):
            self._recorder.write("leader", term=term, node=node, host=self._hosts.get(node, ""))
        self._leaders |= found
