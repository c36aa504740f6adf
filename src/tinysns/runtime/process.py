"""Run a process from start to end: logs, event loop, signals and exit status.

The first SIGTERM or SIGINT requests an orderly end, a second one ends the process at once. The exit status is 0 after
an orderly end, and 70 after a crash. It is 2 if an operator must change something first: settings, a port in use, or
the permissions of a file.
"""

import asyncio
import contextlib
import hashlib
import json
import logging
import os
import resource
import signal
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path

import uvloop

from tinysns.runtime import garbage, journal, systemd
from tinysns.runtime.access import no_access
from tinysns.runtime.errors import CannotStart as CannotStart
from tinysns.runtime.failed_starts import cannot_start
from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.tasks import EXIT_CRASH, Tasks

log = logging.getLogger(__name__)


class Process:
    """The main coroutine's view of its process. `stopping` is set when the process should end."""

    def __init__(self) -> None:
        self.stopping = asyncio.Event()

    def crash(self, error: BaseException) -> None:
        """End at once after an internal error or a disk error. An orderly end could do more harm."""
        log.critical("ending at once: %r", error)
        logging.shutdown()
        os._exit(EXIT_CRASH)

    def _signalled(self, number: int) -> None:
        if self.stopping.is_set():
            log.warning("second %s: ending at once", signal.Signals(number).name)
            logging.shutdown()
            os._exit(128 + number)
        log.info("%s: stopping", signal.Signals(number).name)
        self.stopping.set()

    def listen_for_signals(self) -> None:
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._signalled, number)


def run(name: str, main: Callable[[Process], Awaitable[None]]) -> int:
    """Run `main` on a new event loop, and return the exit status."""
    set_up_logging(name)
    _record_files(name)
    # The soft limit is often 1,024, for programs that use select().
    _, descriptors = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (descriptors, descriptors))

    async def supervised() -> None:
        process = Process()
        process.listen_for_signals()
        tasks = Tasks(process.crash)
        tasks.start("garbage", garbage.keep_pauses_short())
        tasks.start("watchdog", _feed_watchdog())
        try:
            await main(process)
        finally:
            await tasks.stop()

    try:
        uvloop.run(supervised())
    except CannotStart as e:
        return cannot_start(name, e)
    except ImportError:
        raise  # see failed_starts.run_release
    except Exception as e:  # log every error, because `sns why` reads the recent log
        if isinstance(e, OSError) and (why := no_access(e)):
            return cannot_start(name, CannotStart(why))
        log.critical("ending at once: %r", e, exc_info=e)
        return EXIT_CRASH
    return 0


def _record_files(name: str) -> None:
    """Record the hashes of the files that the systemd unit lists, for roles/cluster/files/outdated.py."""
    if not (folder := os.environ.get("TINYSNS_RECORD_FOLDER")):
        return
    files = dict.fromkeys(os.environ.get("TINYSNS_RECORD_FILES", "").split(":"), "")
    for path in files:
        with contextlib.suppress(OSError):  # the code that needs the file reports it
            files[path] = hashlib.sha256(Path(path).read_bytes()).hexdigest()
    try:
        draft = Path(folder, f"{name}.loaded.new")
        draft.write_text(json.dumps({"pid": os.getpid(), "files": files}))
        draft.replace(draft.with_suffix(""))
    except OSError as e:  # only a deploy needs the record
        log.warning("cannot record the loaded files in %s: %s; make room there", folder, e.strerror)


def set_up_logging(name: str) -> None:
    """Log one line for each event to standard error. On a host that is the journal, which adds the time."""
    handler: logging.Handler = logging.StreamHandler(sys.stderr)
    if journal.is_standard_error():
        handler = _JournalHandler()
        journal.capture_tracebacks()
        logging.captureWarnings(True)
    wanted = os.environ.get("TINYSNS_LOG") or "INFO"
    level = logging.getLevelNamesMapping().get(wanted.upper())
    logging.basicConfig(
        handlers=[handler],
        level=logging.INFO if level is None else level,
        format=f"%(levelname)s {name} %(name)s: %(message)s",
    )
    if level is None:  # a typo must not keep a master from starting
        log.warning("ignoring TINYSNS_LOG=%r: set it to DEBUG, INFO, WARNING or ERROR", wanted)
    # gRPC writes a traceback for each unexpected error of a handler, which a client may be able to repeat.
    grpc_log = logging.getLogger("grpc._cython.cygrpc")
    grpc_log.addFilter(_is_not_a_failed_send)  # first, so that such lines do not use up the limit
    grpc_log.addFilter(LogLimit(grpc_log))
    grpc_log.addFilter(_mark_orderly_stop)


class _JournalHandler(logging.Handler):
    """Derives the priority from the level, or from `extra={"journal_level": ...}`.

    That key changes what `journalctl -p` finds, but not what `sns why`, `sns logs` and log files show.
    """

    def emit(self, record: logging.LogRecord) -> None:
        level = logging.getLevelName(getattr(record, "journal_level", record.levelno))
        try:
            text = self.format(logging.makeLogRecord(vars(record) | {"levelname": level}))
            journal.write(journal.Priority[level], text)
        except Exception:  # as in StreamHandler: logging must not fail its caller
            self.handleError(record)


def _is_not_a_failed_send(record: logging.LogRecord) -> bool:
    """Return False for gRPC's report that it could not send the end of a call.

    Usually, the client has just left. A response that is too long also causes it, and the client gets that cause.
    No interceptor sees this error: gRPC sends a unary response, the status and its own refusals outside the handler.
    """
    return not (record.exc_info and type(record.exc_info[1]).__name__ == "ExecuteBatchError")  # a private class


def _mark_orderly_stop(record: logging.LogRecord) -> bool:
    """gRPC warns of each stream that a stopping server closes, which is no problem for an administrator."""
    if "due to server stop" in record.getMessage():
        record.journal_level = logging.INFO
    return True


async def _feed_watchdog() -> None:
    interval_seconds = systemd.watchdog_interval_seconds()
    while interval_seconds:
        systemd.notify("WATCHDOG=1")
        await asyncio.sleep(interval_seconds)
