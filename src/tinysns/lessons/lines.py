"""The lines that a lesson reports, for the terminal and for the page."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum, auto

from tinysns.lessons.log_tail import Row


class Kind(StrEnum):
    PART = auto()  # the heading of one of the two runs
    STEP = auto()
    LOGS = auto()  # the logs of all hosts after the last step
    WRONG = auto()  # a finding of the checker
    RIGHT = auto()  # it has none
    CODE = auto()  # the source that switches the rule off
    WHY = auto()
    FAILED = auto()  # the lesson could not run


@dataclass(frozen=True, slots=True)
class Line:
    """`is_first_difference`: this step of the second run is the first that differs from the first run."""

    kind: Kind
    text: str
    logs: Mapping[str, Sequence[Row]] = field(default_factory=dict)
    is_first_difference: bool = False
