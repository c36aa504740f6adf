"""The parts of `make figures`.

A *part* is one command that measures, and the blocks of the docs that show its result. Each quantity belongs to one
part, so that the docs have one value for it. Only `peers` repeats some, because it compares systems in one run.

    hour         downtime after kills, and lost posts
    peers        Tiny SNS beside etcd and NATS; the time until a post is acknowledged or delivered
    faults       downtime after all other faults
    mix          answers and waits up to five times the capacity; the cost of a page by its follows
    crowd        waits and costs of thousands of clients
    scale        CPU time of a delivery, a page and a post
    million      memory of a master, a backup and a rebuild. It needs 35 GB of disk space
    comparison   how soon the masters find a wrong row, and at what cost
    example      the example report, and its picture. It needs Chromium
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from bench.figures import benchmarks, runs
from bench.figures.pages import Block

_BENCH, _RUN = Path("build/bench"), Path("build/chaos/latest")
_CHAOS = "lab/hosts exec .venv/bin/sns-chaos run"


@dataclass(frozen=True, slots=True, kw_only=True)
class Part:
    target: str  # the command without its options
    options: str = ""
    result: Path  # the JSON file that the command writes
    more_files: tuple[Path, ...] = ()  # other files that `blocks` needs; a folder means its contents
    blocks: Callable[..., Iterator[Block]]  # turns one `Result` into blocks; that of `crowd` takes several
    needs_lab: bool = False  # False: no lab may run, because even an idle one takes CPU time
    is_default: bool = True  # False: it takes long, and runs only if --only names it

    @property
    def command(self) -> str:
        return f"{self.target} {self.options}".strip()

    @property
    def files(self) -> list[Path]:
        return [self.result, *self.more_files]


def _only(*names: str) -> str:
    """Return the variable that lets a make target run only these benchmarks."""
    options = " ".join(f"--only {name}" for name in names)
    return f'BENCH="{options}"'


# In the order of a run: first those that need a machine without a lab, and last those that leave most data in the lab.
PARTS = {
    "peers": Part(target="make bench-peers", result=_BENCH / "peers.json", blocks=benchmarks.peers),
    "mix": Part(
        target="make bench-mix",
        options='BENCH="--rounds 3"',
        result=_BENCH / "mix.json",
        more_files=(_BENCH / "mix.svg",),
        blocks=benchmarks.mix,
    ),
    "crowd": Part(
        target="make bench-crowd",
        options=_only("kill", "stop", "standby", "no_router", "course", "footprint"),
        result=_BENCH / "crowd.json",
        blocks=benchmarks.crowd,
    ),
    "million": Part(
        target="make bench-crowd",
        options=_only("large"),
        result=_BENCH / "crowd.json",
        blocks=benchmarks.million,
        is_default=False,
    ),
    "comparison": Part(
        target="make bench-crowd",
        options='BENCH="--only comparison --users 100000 --row-seconds 600"',
        result=_BENCH / "crowd.json",
        blocks=benchmarks.comparison,
        is_default=False,
    ),
    "scale": Part(
        target="make bench-scale",
        options='BENCH="--rounds 3"',
        result=_BENCH / "scale.json",
        more_files=(_BENCH / "scale.svg",),
        blocks=benchmarks.scale,
    ),
    "example": Part(
        target=_CHAOS,
        options="--windows 12 --window-seconds 8",
        result=_RUN / "report.json",
        more_files=(_RUN,),
        blocks=runs.example,
        needs_lab=True,
    ),
    "faults": Part(
        target=_CHAOS,
        # Without a plan, faults of 15 s need windows of 60 s, and the run takes three times as long.
        options="--plan bench/figures/faults.json",
        result=_RUN / "report.json",
        blocks=runs.faults,
        needs_lab=True,
    ),
    "hour": Part(
        target="make chaos-hour", result=_RUN / "report.json", blocks=runs.hour, needs_lab=True, is_default=False
    ),
}
