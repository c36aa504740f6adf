"""The rows of the benchmark with their targets, and the figures that fill them."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field


@dataclass(frozen=True, slots=True)
class Sizes:
    """The sizes of a run. The targets of the rows apply to the defaults."""

    readers: int = 1_000
    many_readers: int = 10_000
    course_readers: int = 500
    users: int = 20_000
    state_users: int = 200_000
    large_users: int = 1_000_000
    seed: int = 1
    idle_seconds: float = 10.0
    call_seconds: float = 3.0
    wait_seconds: float = 45.0  # for a post to reach all readers
    repeats: int = 3


QUICK = Sizes(20, 100, 20, 500, 2_000, 2_000, idle_seconds=2.0, call_seconds=0.5, repeats=1)


@dataclass(frozen=True, slots=True)
class Row:
    measure: str  # with fields of Sizes in braces
    must: str = ""
    aim: str = ""


ROWS = {
    "idle": Row("{readers:,} idle library clients: all server processes, above no clients", "8 % of a core", "2 %"),
    "kill": Row("{readers:,} library clients: all have the next post after a kill of the leader", "3 s", "1 s"),
    "stop": Row("{readers:,} library clients: all have the next post after SIGSTOP of the leader", "5 s", "2 s"),
    "many": Row(
        "{many_readers:,} readers after a kill, in multiples of the time in which the baseline opens them",
        "3x, 1 election, 0 killed by slaves",
        "1.5x",
    ),
    "course": Row("{course_readers:,} course clients of the router, after a kill", "2 s", "0.5 s"),
    "newest_20": Row("CPU for the newest 20, following 20", "a third of 0.2.0", "1.3x baseline"),
    "newest_2000": Row("CPU for the newest 20, following 2,000", "a third of 0.2.0", "a sixth"),
    "delivery": Row("CPU for a delivery, in multiples of the baseline", "that of 0.2.0", "1x"),
    "memory": Row("{state_users:,} users: memory of a master", "200 MiB", "100 MiB"),
    "start": Row("{state_users:,} users: start of a master, in multiples of an empty one", "2x", "1.2x"),
    "large_calls": Row("{large_users:,} users: CPU of the worst call, in multiples of {users:,} users", "2x"),
    "large_memory": Row("{large_users:,} users: memory of a master"),
    "large_kill": Row("{large_users:,} users: {readers:,} readers have the next post after a kill of the leader"),
    "large_backup": Row("{large_users:,} users: a backup"),
    "large_rebuild": Row("{large_users:,} users: a master is rebuilt on an empty disk"),
}


@dataclass(frozen=True, slots=True)
class Figure:
    """The result of a row. Without a `value`, the row has failed, and `unit` is the reason."""

    row: str
    value: float | None
    unit: str
    details: Mapping[str, float] = field(default_factory=dict)

    def __str__(self) -> str:
        result = f"failed: {self.unit}" if self.value is None else f"{_number(self.value)} {self.unit}"
        details = ", ".join(f"{name} {_number(value)}" for name, value in self.details.items())
        return f"{result} ({details})" if details else result


def markdown(columns: Mapping[str, Sequence[Figure]], sizes: Sizes) -> str:
    """Return the table of all rows that have a figure. `columns`: the figures by heading."""
    lines = [["measure", *columns, "must", "aim"], ["---"] * (len(columns) + 3)]
    for name, row in ROWS.items():
        cells = [next((str(f) for f in figures if f.row == name), "") for figures in columns.values()]
        if any(cells):
            lines.append([row.measure.format(**asdict(sizes)), *cells, row.must, row.aim])
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def _number(value: float) -> str:
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:.3g}"
