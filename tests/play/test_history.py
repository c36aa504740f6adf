"""The cards and the replay name the end of a master by the fields that its slave has logged."""

from itertools import count

import pytest

from tests.play.test_slow_motion import KILL, LOGS, WRITES, replay
from tinysns.domain.back_off import USAGE_STATUS
from tinysns.domain.events import Ended
from tinysns.operators.overview import Member, Role
from tinysns.play.history import History
from tinysns.play.slow_motion import Moment, StepKind
from tinysns.play.state import MASTER, Host, Report


class Story:
    """Reports the masters of one host as the observer does. `roles`: each change of its card."""

    def __init__(self, *log: Ended) -> None:
        self.host, self._log = Host("h1", {MASTER: 1}), [*log]
        self.faults: list[Moment] = []
        self.roles: list[Role | None] = []
        self.history = History({"h1": self.host}, lambda fault, _: self.faults.append(fault), count().__next__)
        self.answer()

    @property
    def steps(self) -> list[StepKind]:
        return [moment.what for moment in self.history.moments]

    def start(self, pid: int) -> None:
        self.host.pids[MASTER] = pid
        self.history.add_start(self.host)
        self._look()

    def answer(self) -> None:
        self.history.add_report(self.host, Report(self.host.pids[MASTER], False, 2, 9, 0, Member("h1")))
        self._look()

    def end(self) -> None:
        self.history.add_end(self.host, MASTER)
        self.host.pids[MASTER] = 0
        self._look()

    def log(self, pid: int, returncode: int | None) -> None:
        self._log.append(Ended(kind=MASTER, pid=pid) if returncode is None else Ended.of(MASTER, pid, returncode))
        self._look()

    def _look(self) -> None:
        self.history.explain_ends(self.host, self._log)
        if self.roles[-1:] != [self.host.member.absence]:
            self.roles.append(self.host.member.absence)


@pytest.mark.parametrize("is_logged_first", [False, True])
@pytest.mark.parametrize(
    ("returncode", "word"),
    [(-9, "killed"), (-11, "crashed"), (70, "crashed"), (0, "ended"), (None, "ended"), (USAGE_STATUS, "cannot_start")],
)
def test_an_end_has_the_kind_of_its_status(returncode: int | None, word: str, is_logged_first: bool) -> None:
    story = Story()
    if is_logged_first:
        story.log(1, returncode)
    story.end()
    if not is_logged_first:
        story.log(1, returncode)
    assert story.steps == [story.history.current(fault).what for fault in story.faults] == [word]
    assert story.roles[-1] == word
    assert {*story.roles} <= {None, "ended", word}


def test_retries_change_nothing_until_a_master_answers() -> None:
    story = Story()
    for pid in (1, 2, 3):
        story.end()
        story.log(pid, USAGE_STATUS)
        story.start(pid + 1)
    assert story.roles == [None, "ended", "cannot_start"]
    assert (story.steps, len(story.faults)) == (["cannot_start"], 1)
    story.answer()
    story.end()
    assert story.roles[3:] == [None, "ended"]
    assert story.steps == ["cannot_start", "started", "ended"]


def test_a_master_that_ends_before_it_is_noticed_counts() -> None:
    story = Story()
    story.end()
    story.log(1, -9)
    story.log(2, USAGE_STATUS)
    assert story.roles[-2:] == story.steps == ["killed", "cannot_start"]


def test_a_kill_on_the_page_stays_one_although_the_slave_has_no_status() -> None:
    story = Story()
    story.history.add_fault(story.host, StepKind.KILLED, pid=1)
    story.host.pids[MASTER] = 0
    story.log(1, None)
    assert story.roles[1:] == story.steps == ["killed"]


def test_a_host_that_is_switched_on_is_starting_whatever_its_log_has() -> None:
    story = Story(Ended.of(MASTER, 7, USAGE_STATUS))
    story.history.add_fault(story.host, StepKind.SWITCHED_OFF)
    story.host.pids[MASTER] = 0
    assert (story.host.member.absence, story.steps) == ("starting", ["switched_off"])


def test_a_replay_includes_a_failed_start_after_the_answer() -> None:
    logs = {**LOGS, "h1": LOGS["h1"][:1]}
    steps = replay(logs, [*KILL, Moment(100.5, StepKind.CANNOT_START, "h1")], WRITES)
    assert steps[-2:] == ["100 ^L. started h1", "500 xL. cannot_start h1"]
