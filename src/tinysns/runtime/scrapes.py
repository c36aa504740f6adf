"""The HTTP port for Prometheus. One thread answers one request at a time, which limits the load.

The values are read on the event loop. If that does not answer in time, the response holds only the metrics of the
process itself (process_*).

Every sample has the label `tinysns_cluster`, by which the alerts and the dashboard tell clusters apart. Its value is
the router's address, because all processes know it from their start on, and so does the operator.
"""

import asyncio
import logging
import math
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from socketserver import TCPServer
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer

from prometheus_client import CollectorRegistry, ProcessCollector, make_wsgi_app
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.utils import floatToGoString

from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.metrics import Figure, Histogram

log = logging.getLogger(__name__)

Read = Callable[[], Iterable[Figure]]

_READ_SECONDS = 2.0  # Prometheus waits for one scrape interval at most, 5 s by docs/operations.md
_SILENT_SECONDS = 1.0  # a connection without a request is closed after this, because others wait


def serve(address: str, routers: Sequence[str], read: Read) -> None:
    """Serve metrics at `address`, such as "127.0.0.1:3021", until the process ends.

    `routers`: as in the settings. If the port cannot be used, log an error and go on without metrics.
    """
    registry = CollectorRegistry()
    registry.register(_Collector(asyncio.get_running_loop(), routers[0], read))
    host, _, port = address.rpartition(":")
    try:
        server = _MetricsServer((host, int(port)), _Scrape)
    except OSError as e:
        log.error("metrics are off: cannot listen on %s: %s; see `ss -ltnp` and the settings", address, e.strerror)
        return
    server.set_app(make_wsgi_app(registry))
    threading.Thread(target=server.serve_forever, name="metrics", daemon=True).start()


class _MetricsServer(WSGIServer):
    def __init__(self, address: tuple[str, int], handler: type[WSGIRequestHandler]) -> None:
        self._failures = LogLimit(log)
        super().__init__(address, handler)

    def server_bind(self) -> None:
        """Bind the port without a look-up of the host's name, which would block the event loop."""
        TCPServer.server_bind(self)
        address, self.server_port = self.server_address[:2]
        self.server_name = str(address)
        self.setup_environ()

    def handle_error(self, request: object, client_address: object) -> None:
        """Log a warning at a limited rate, not a traceback for each client that disconnects early."""
        self._failures.warn(f"a scrape failed: {sys.exception()!r}")


class _Scrape(WSGIRequestHandler):
    timeout = _SILENT_SECONDS

    def log_message(self, format: str, *args: object) -> None:
        """Log no requests."""


class _Collector:
    """Provides the values for each request."""

    def __init__(self, loop: asyncio.AbstractEventLoop, cluster: str, read: Read) -> None:
        self._loop, self._read = loop, read
        self._labels = {"tinysns_cluster": cluster}
        self._process = ProcessCollector(registry=None)

    def collect(self) -> Iterator[Metric]:
        for family in (*self._process.collect(), *self._of_event_loop()):
            family.samples = [sample._replace(labels=sample.labels | self._labels) for sample in family.samples]
            yield family

    def _of_event_loop(self) -> Iterator[Metric]:
        async def read() -> list[Metric]:
            return [*map(_family, self._read())]  # on the event loop, so that the counts agree with each other

        reading = asyncio.run_coroutine_threadsafe(read(), self._loop)
        try:
            yield from reading.result(_READ_SECONDS)
        except TimeoutError:
            reading.cancel()


def _family(figure: Figure) -> Metric:
    name, meaning, labels = figure.name, figure.meaning, figure.labels
    numbers = (CounterMetricFamily if name.endswith("_total") else GaugeMetricFamily)(name, meaning, labels=labels)
    histograms = HistogramMetricFamily(name, meaning, labels=labels)
    for label_values, value in figure.value.items() if isinstance(figure.value, Mapping) else [((), figure.value)]:
        if isinstance(value, Histogram):
            bounds = map(floatToGoString, (*value.bounds, math.inf))
            histograms.add_metric(label_values, [*zip(bounds, accumulate(value.counts), strict=True)], value.sum)
        else:
            numbers.add_metric(label_values, value)
    return histograms if histograms.samples else numbers
