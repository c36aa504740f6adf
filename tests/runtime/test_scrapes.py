"""The metrics port stays usable despite idle connections, broken requests and an event loop that hangs.

A *scrape* is one HTTP request of Prometheus for all metrics. One thread answers all scrapes. It asks the event loop for
the metrics of Tiny SNS, and adds those of the process itself. Each test opens the port, disturbs it, and scrapes it.
"""

import asyncio
import re
import socket
import struct
import threading
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.direct import urlopen
from tinysns.local.ports import free_ports
from tinysns.runtime import metrics, scrapes

ROUTERS = ("192.0.2.1:3010", "192.0.2.2:3010")


async def test_one_thread_answers_despite_many_idle_connections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scrapes, "_READ_SECONDS", 60.0)

    def read() -> Iterable[metrics.Figure]:
        return [
            metrics.Figure(
                "tinysns_threads", len({*threading.enumerate()} - before), "Threads that started during this test"
            )
        ]

    address = f"127.0.0.1:{free_ports(1)[0]}"
    before = {*threading.enumerate()}
    scrapes.serve(address, ROUTERS, read)
    host, _, port = address.partition(":")
    silent = [socket.create_connection((host, int(port))) for _ in range(3)]
    for connection in silent[1:]:
        connection.close()

    def scrape() -> str:
        with urlopen(f"http://{address}/metrics", timeout=60) as answer:
            return str(answer.read().decode())

    # One thread serves the port, and the other one runs `scrape`.
    assert '\ntinysns_threads{tinysns_cluster="192.0.2.1:3010"} 2.0\n' in await asyncio.to_thread(scrape)
    silent[0].close()


async def test_an_early_disconnect_leaves_no_traceback(
    capfd: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def read() -> Iterable[metrics.Figure]:
        return ()

    has_read, handle = threading.Semaphore(0), scrapes._Scrape.handle

    def handle_after_the_first_bytes(scrape: scrapes._Scrape) -> None:
        scrape.rfile.peek()
        has_read.release()
        handle(scrape)

    monkeypatch.setattr(scrapes._Scrape, "handle", handle_after_the_first_bytes)
    monkeypatch.setattr(scrapes._Scrape, "timeout", 60.0)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    scrapes.serve(address, ROUTERS, read)
    host, _, port = address.partition(":")
    for _ in range(5):
        connection = socket.create_connection((host, int(port)))
        connection.send(b"GET /metr")
        assert has_read.acquire(timeout=60)
        connection.setsockopt(
            socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)
        )  # `close` then sends a reset
        connection.close()
    await asyncio.to_thread(lambda: urlopen(f"http://{address}/metrics", timeout=60).close())
    # Five scrapes have failed, but the log has only the first.
    assert [record.getMessage().partition(":")[0] for record in caplog.records] == ["a scrape failed"]
    assert "Traceback" not in capfd.readouterr().err


async def test_while_the_event_loop_hangs_prometheus_gets_the_figures_of_the_process(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    scraped = re.search(r"scrape_interval: (\d+)s", (Path(__file__).parents[2] / "docs/operations.md").read_text())
    assert scraped
    assert int(scraped[1]) > 2 * scrapes._READ_SECONDS, "Prometheus waits for no longer than the interval"

    def read() -> Iterable[metrics.Figure]:
        return [metrics.Figure("tinysns_figure", 1, "A value that the event loop reads")]

    monkeypatch.setattr(scrapes, "_READ_SECONDS", 0.01)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    scrapes.serve(address, ROUTERS, read)

    def scrape() -> str:
        with urlopen(f"http://{address}/metrics", timeout=60) as answer:
            return str(answer.read().decode())

    with ThreadPoolExecutor(1) as thread:
        text = thread.submit(scrape).result()  # blocks the event loop during the scrape
    assert "process_cpu_seconds_total" in text
    assert "tinysns_figure" not in text
