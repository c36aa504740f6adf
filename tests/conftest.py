"""Rules for all tests."""

import gc
import importlib
import logging
import os
import signal
from collections.abc import Generator

import pytest

pytest_plugins = ("tests.grpc_shutdown", "tests.progress", "tests.seeds", "tests.tiers")
pytest.register_assert_rewrite("tests.lab.service")  # its failures then show which posts differ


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

    A closed Client leaves no such calls: client/test_processes.py runs without this filter.
    """
    loop_is_closed = isinstance(record.exc_info, tuple) and str(record.exc_info[1]) == "Event loop is closed"
    return not (loop_is_closed and "PollerCompletionQueue" in record.getMessage())


logging.getLogger("asyncio").addFilter(_is_from_this_test)
