"""Limits processes to a share of a core, each in a cgroup of its own."""

import os
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

_PERIOD_US = 20_000  # short, so that a limited process is slow instead of stopped


@dataclass(frozen=True, slots=True)
class Quotas:
    """`own`: the cgroup of this process and its children. `parent`: the one in which it may create others."""

    own: Path
    parent: Path
    is_v2: bool

    @contextmanager
    def limiting(self, pids: Iterable[int], cores: float) -> Iterator[None]:
        """Limit each of these child processes during the block. Raises OSError."""
        quota_us = round(cores * _PERIOD_US)
        v1 = {"cpu.cfs_period_us": _PERIOD_US, "cpu.cfs_quota_us": quota_us}
        limits = {"cpu.max": f"{quota_us} {_PERIOD_US}"} if self.is_v2 else v1
        with ExitStack() as stack:
            for pid in pids:
                group = self.parent / f"tinysns-bench-{pid}"
                group.mkdir()
                stack.callback(self._remove, group)
                for file, value in (*limits.items(), ("cgroup.procs", pid)):
                    (group / file).write_text(str(value))
            yield

    def _remove(self, group: Path) -> None:
        for pid in (group / "cgroup.procs").read_text().split():
            with suppress(ProcessLookupError):
                (self.own / "cgroup.procs").write_text(pid)
        group.rmdir()


def find_quotas() -> Quotas | None:
    """Return None if this user may not limit processes."""
    for quotas in _candidates():
        with suppress(OSError), quotas.limiting([os.getpid()], 1.0):
            return quotas
    return None


def _candidates() -> Iterator[Quotas]:
    root = Path("/sys/fs/cgroup")
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if "cpu" in controllers.split(","):
            own = root / controllers / path.lstrip("/")
            yield Quotas(own, own, is_v2=False)
        elif not controllers and (root / "cgroup.controllers").exists():
            own = root / path.lstrip("/")
            yield Quotas(own, own if own == root else own.parent, is_v2=True)  # one with processes has no children
