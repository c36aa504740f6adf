"""The cases. As a program, this runs one of them, and prints its row as JSON.

python -m bench.slow.cases NAME FOLDER SECONDS
"""

import asyncio
import json
import sys
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bench.slow import faults, library
from bench.slow.lasting import measure
from bench.slow.waits import Row
from chaos.errors import CannotRun


@dataclass(frozen=True, slots=True)
class Case:
    """`run` takes an empty folder, and the seconds that the fault lasts."""

    text: str
    run: Callable[[Path, float], Coroutine[None, None, Row]]
    programs: tuple[str, ...] = ("cc",)


def _etcd(text: str, steps_ms: Sequence[int] = faults.AT_ONCE_MS, slow: int = 0, used: int = 0) -> Case:
    async def run(folder: Path, seconds: float) -> Row:
        try:
            from bench.slow import etcd
        except ModuleNotFoundError as e:
            raise CannotRun(f"{e.name} is not installed; run `make setup-peers`") from e
        return await etcd.measure(folder, seconds, steps_ms, slow, used)

    return Case(text, run, ("strace",))


_FILTERING = ("cc", "unshare", "ip", "nft")
_in_steps = partial(faults.slow_disk, steps_ms=faults.IN_STEPS_MS)
_standby = partial(measure, target="standby")
_relayed = partial(measure, can_be_cut=True)

CASES = {
    "leader-control": Case("no fault", partial(measure, faults.nothing)),
    "leader-disk": Case("fsync takes 400 ms", partial(measure, faults.slow_disk)),
    "leader-steps": Case("fsync grows to 400 ms within 4 s", partial(measure, _in_steps)),
    "leader-database": Case("the database hangs", partial(measure, faults.hung_database)),
    "leader-starved": Case("it runs 6 % of the time", partial(measure, faults.starved)),
    "leader-loss": Case("it loses 10 % of its packets", partial(measure, faults.loss), _FILTERING),
    "standby-control": Case("no fault", partial(_standby, faults.nothing)),
    "standby-disk": Case("fsync takes 400 ms", partial(_standby, faults.slow_disk)),
    "standby-steps": Case("fsync grows to 400 ms within 4 s", partial(_standby, _in_steps)),
    "standby-database": Case("the database hangs", partial(_standby, faults.hung_database)),
    "cut-partial": Case("between leader and router", partial(_relayed, faults.partial_cut), _FILTERING),
    "cut-leader": Case("the leader is cut off", partial(_relayed, faults.cut)),
    "cut-with-router": Case(
        "the leader is cut off, on the router's host", partial(_relayed, faults.cut, target="leader with the router")
    ),
    "busy-disks": Case("fsync takes 400 ms on all hosts", partial(measure, faults.all_disks_slow)),
    "busy-writes": Case("16 sessions post at full speed", partial(measure, faults.write_load)),
    "busy-cpu": Case("30 CPU-bound processes", partial(measure, faults.cpu_load)),
    "crowd-router": Case("the router's host stops", partial(library.lost_host, has_router=True)),
    "crowd-other": Case("another host stops", partial(library.lost_host, has_router=False)),
    "line-2m": Case("400 KB of history at 2 Mbit/s", partial(library.history, 2000)),
    "line-256k": Case("400 KB of history at 256 kbit/s", partial(library.history, 256)),
    "line-far": Case("12 posts at a round trip of 300 ms", partial(library.far_posts, 0.3)),
    "quorum-control": Case("no quorum, and an idle client", library.without_quorum),
    "quorum-writes": Case("no quorum, and 1,000 failed writes", partial(library.without_quorum, writes=1000)),
    "quorum-timelines": Case("no quorum, and 1,000 timelines", partial(library.without_quorum, timelines=1000)),
    "etcd-control": _etcd("no fault", (0,)),
    "etcd-leader": _etcd("the leader's fsync takes 400 ms"),
    "etcd-steps": _etcd("the leader's fsync grows to 400 ms", faults.IN_STEPS_MS),
    "etcd-standby": _etcd("a standby's fsync takes 400 ms", slow=1, used=1),
    "etcd-elsewhere": _etcd("slow leader, with clients on a healthy node", used=1),
}

if __name__ == "__main__":
    try:
        print(json.dumps(asyncio.run(CASES[sys.argv[1]].run(Path(sys.argv[2]), float(sys.argv[3])))))
    except (CannotRun, KeyboardInterrupt) as e:
        sys.exit(str(e))
