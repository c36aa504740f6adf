"""The parts of `make figures`: the command of each one, the files that it leaves, and the blocks that show them."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from bench.evaluation.page import PAGE, PICTURE, RECORDS
from bench.figures import benchmarks, runs
from bench.figures.pages import Block

_BENCH, _RUN = Path("build/bench"), Path("build/chaos/latest")
_CHAOS = "lab/hosts exec .venv/bin/sns-chaos run"


@dataclass(frozen=True, slots=True)
class Part:
    target: str  # the command without its options
    options: str
    result: Path  # a JSON file
    blocks: Callable[..., Iterator[Block]]  # takes the results
    more_files: tuple[Path, ...] = ()  # that `blocks` needs; of a folder, its contents
    needs_lab: bool = False
    is_default: bool = True

    @property
    def command(self) -> str:
        return f"{self.target} {self.options}".strip()

    @property
    def files(self) -> list[Path]:
        return [self.result, *self.more_files]


def _only(*names: str, more: str = "") -> str:
    return f'BENCH="{more}{" ".join(f"--only {name}" for name in names)}"'


# In the order of a run: first those that need a machine without a lab, and last those that leave most data in the lab.
PARTS = {
    "peers": Part("make bench-peers", "", _BENCH / "peers.json", benchmarks.peers),
    "loopback": Part(
        "make bench-loopback",
        _only(
            "post_to_follower_ms",
            "leader_kill_write_downtime",
            "posts_per_second",
            more="--rounds 3 --kills 9 ",
        ),
        _BENCH / "summary.json",
        benchmarks.loopback,
    ),
    "crowd": Part(
        "make bench-crowd",
        _only("kill", "stop", "standby", "no_router", "many", "course", "newest", "delivery", "footprint"),
        _BENCH / "crowd.json",
        benchmarks.crowd,
    ),
    "million": Part("make bench-crowd", _only("large"), _BENCH / "crowd.json", benchmarks.million, is_default=False),
    "scale": Part("make bench-scale", "", _BENCH / "scale.json", benchmarks.scale, (_BENCH / "scale.svg",)),
    "lab": Part(
        "make bench",
        _only("idle_master_mib", "post_to_follower_ms", "new_client_without_router"),
        _BENCH / "summary.json",
        benchmarks.lab,
        needs_lab=True,
    ),
    "example": Part(
        _CHAOS,
        "--faults kill:leader,pause:leader,kill:standby,kill:router --windows 6 --window-seconds 8 --seed 3",
        _RUN / "report.json",
        runs.example,
        (_RUN,),
        needs_lab=True,
    ),
    "evaluation": Part(
        "make evaluation",
        f'EVALUATION="-o {RECORDS}"',
        RECORDS / "latest/report.json",
        runs.evaluation,
        (RECORDS / PAGE, RECORDS / PICTURE),
        needs_lab=True,
    ),
    "faults": Part(
        _CHAOS, "--faults all --each 1 --window-seconds 4 --seed 17", _RUN / "report.json", runs.faults, needs_lab=True
    ),
    "hour": Part("make chaos-hour", "", _RUN / "report.json", runs.hour, needs_lab=True, is_default=False),
}
