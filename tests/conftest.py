"""Rules for all tests."""

import gc
import importlib
import logging
import os
import signal
import sys
from collections.abc import Generator
from pathlib import Path

import hypothesis
import pytest

from tests.slow import is_long, is_slow, place_in_long

pytest_plugins = ("tests.progress",)

_TESTS = Path(__file__).parent

# Tests run in the environment of a user's program. Our commands silence gRPC when they are imported, and tests import
# them. A module runs only once, so the variable stays unset after this.
importlib.import_module("tinysns.runtime.grpc_defaults")
del os.environ["GRPC_VERBOSITY"]
# This process keeps the library's default, which gRPC reads at its import. The programs that tests start inherit none.
importlib.import_module("grpc")
del os.environ["GRPC_ENABLE_FORK_SUPPORT"]
os.environ.pop("PYTHONUNBUFFERED", None)  # many containers set it, and it hides a missing flush

# As in a terminal. A shell's background jobs ignore SIGINT, and so would every process that tests start and interrupt.
signal.signal(signal.SIGINT, signal.default_int_handler)

# A busy machine can miss any deadline. With CI=true, Hypothesis also draws the same examples each time.
hypothesis.settings.register_profile(
    "patient", hypothesis.settings(), deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow]
)
hypothesis.settings.load_profile("patient")


class _WithoutMember:
    """An import hook that makes every checkout look like one in which nothing is compiled."""

    def find_spec(self, name: str, *_: object) -> None:
        if name == "raftnode":
            raise ModuleNotFoundError("a quick test must not import raftnode; list it in tests/slow.py", name=name)


def _only_quick(config: pytest.Config) -> bool:
    return config.getoption("markexpr") == "not slow"


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "long: left to `make test-long`; tests/slow.py lists them")
    config.addinivalue_line("markers", "slow: left out by `make test-quick`; tests/slow.py lists them")
    if _only_quick(config):
        sys.meta_path.insert(0, _WithoutMember())


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not even import slow files in a quick run. None leaves the decision to pytest."""
    return (_only_quick(config) and is_slow(os.path.relpath(collection_path, _TESTS))) or None


def pytest_itemcollected(item: pytest.Function) -> None:
    if is_slow(_name(item)):
        item.add_marker(pytest.mark.slow)
    if is_long(_name(item)):
        item.add_marker(pytest.mark.long)


def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    items.sort(key=lambda item: place_in_long(_name(item)))


def _name(item: pytest.Function) -> str:
    return f"{os.path.relpath(item.path, _TESTS)}::{item.originalname}"


def pytest_collection_finish() -> None:
    gc.freeze()  # only modules and tests, which stay until the end; objects that a test creates are collected as usual


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """With CI=true, a test of the lab that skips itself fails."""
    report = yield
    if report.skipped and os.environ.get("CI") == "true" and item.get_closest_marker("lab") is not None:
        why = report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr
        report.outcome = "failed"
        report.longrepr = f"CI=true, and no test of the lab may be skipped there: {why}"
    return report


def _is_from_this_test(record: logging.LogRecord) -> bool:
    """gRPC finishes the calls of an earlier test on the event loop of a later one, and logs that theirs is closed.

    Users with several event loops get that message (docs/using.md). client/test_processes.py runs without this filter.
    """
    loop_is_closed = isinstance(record.exc_info, tuple) and str(record.exc_info[1]) == "Event loop is closed"
    return not (loop_is_closed and "PollerCompletionQueue" in record.getMessage())


logging.getLogger("asyncio").addFilter(_is_from_this_test)
