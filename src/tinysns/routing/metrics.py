"""The Prometheus metrics of a router or backup router."""

from collections.abc import Iterator

from tinysns.routing.table import Table
from tinysns.runtime.metrics import Figure


def figures(table: Table) -> Iterator[Figure]:
    """Yield the metrics of routers that docs/metrics.md lists."""
    masters = table.connected()
    yield Figure("tinysns_router_masters", len(masters), "Masters that it can send clients to")
    yield Figure("tinysns_router_serving_masters", sum(m.state.serving for m in masters), "Those of them that serve")
    yield Figure("tinysns_router_leader_known", table.leader != "", "1 if it knows the Available master")
