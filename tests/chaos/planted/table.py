"""One planted bug or more for each claim of the report. A *claim* is a line, or each half of a line with "and"."""

from dataclasses import dataclass

from chaos.records.load import STOPPED_SECONDS
from chaos.records.plan import Plan, Step
from tests.chaos.planted import bugs
from tests.chaos.planted.planting import Bug

POSTS = "every acknowledged post arrives once and in order"
COURSE = "every post of a course client is stored, unless its router fails"
FOLLOWS = "follows are linearizable, and timelines match them"
LEADERS = "each term has at most one leader"
DATA = "all masters hold the same data"
PROCESSES = "every target recovers, and no other process fails"
STOPPED = "a course client that was stopped receives every post afterwards"
PAGES = "a page has every post that was acknowledged before it"


def plan(*faults: str, seconds: float = 4.0, offset: float = 0.4) -> Plan:
    """Return a plan with one window for each fault, such as "kill:router". Of three slaves, it chooses that of h2."""
    return Plan(1, seconds, tuple(Step(*fault.split(":"), offset, choice=0.5) for fault in faults))


KILL_STANDBY = plan("kill:standby")
KILL_LEADER = plan("kill:leader")
LIKE_THE_DEMO = plan(*["kill:leader", "kill:standby", "kill:slave", "kill:router"] * 3, seconds=8)
WITH_STOPPED_CLIENT = plan("kill:standby", seconds=STOPPED_SECONDS)


@dataclass(frozen=True, slots=True)
class Case:
    """A run against servers with one bug.

    `evidence`: a regular expression that the line's problem must match. In it, {target} is the host of the first fault,
    and {kind}, {host} and {pid} describe the process that the bug has ended.
    """

    line: str
    claim: str
    bug: Bug
    evidence: str
    plan: Plan = KILL_STANDBY
    options: str = ""
    may_also_break: tuple[str, ...] = ()  # no other line may be broken
    may_blame: tuple[str, ...] = ()  # the only hosts whose data the masters may report as wrong


_ENDED = rf"the {{kind}} of {{host}} \(pid {{pid}}\) ended.*{bugs.LAST_WORDS}"
_ENDED_UNSEEN = r"the {kind} of {host} .*successors ended 2 times.*\(pid {pid}\) has ended: exit status 70"

CASES = (
    Case(
        POSTS,
        "every acknowledged post arrives once",
        bugs.lose_post,
        rf"\b1 lost.*-w1/{bugs.LOST_POST}\b.*never received it",
        may_also_break=(FOLLOWS, PAGES),  # the mixer may follow the author, or a page be due, at that moment
    ),
    Case(
        POSTS,
        "every acknowledged post arrives once",
        bugs.repeat_post,
        rf"\b1 duplicated.*-w1/{bugs.REPEATED_POST}\b.*at position \d+",
        may_also_break=(FOLLOWS,),
    ),
    Case(POSTS, "in order", bugs.swap_posts, r"out of order.*-p1/\d+.*course-1 received it after a later post"),
    Case(COURSE, COURSE, bugs.drop_typed_post, rf"\b1 lost.*-c5/{bugs.DROPPED_POST}\b.*no master stored it"),
    Case(
        COURSE,
        COURSE,
        bugs.stop_storing,
        rf"-c5/{bugs.DROPPED_POST}\b.*no master stored it",
        plan("kill:router", seconds=30, offset=0.9),  # it excuses 5 s, and more on a slow machine
    ),
    Case(FOLLOWS, "follows are linearizable", bugs.follow_twice, r"-m1 and \S+-w1.*contradicts every order"),
    Case(FOLLOWS, "follows are linearizable", bugs.list_without_barrier, r"-m1 and \S+-w1: \S+ listed", LIKE_THE_DEMO),
    Case(PAGES, PAGES, bugs.page_without_barrier, r"returned \S+-w1/\d+ as the newest post", LIKE_THE_DEMO),
    Case(
        FOLLOWS,
        "timelines match them",
        bugs.unfollow_the_past,
        r"-m1 follows \S+-w1 since .*stored timeline did not receive",
    ),
    Case(
        FOLLOWS,
        "timelines match them",
        bugs.ignore_follows,
        r"-m1 (follows|does not follow) \S+-w1.* its open timeline .* the post at",
    ),
    Case(
        LEADERS, LEADERS, bugs.stay_in_first_term, r"term 1 has \d leaders: the nodes \d, \d", plan("minority:leader")
    ),
    Case(
        DATA,
        DATA,
        bugs.store_other_time,
        # While h1 or h3 is down, the other two report a dispute, which blames neither.
        r"at log entry \d+ .*: h1, h3 / h2(; h\d(, h\d)* reported different data in the table posts)?$",
        may_also_break=(PROCESSES,),  # in a slow run, the masters' own comparison has time to stop h2 from serving
        may_blame=("h2",),
    ),
    Case(
        PROCESSES,
        "every target recovers",
        bugs.refuse_after_restart,
        rf"after 15 s: .*{{target}}.*{bugs.LAST_WORDS}",
        options="--recover-seconds 15",
    ),
    Case(
        PROCESSES,
        "every target recovers",
        bugs.stay_aside_after_restart,
        r"after 15 s: the master {target} stays aside",
        options="--recover-seconds 15",
    ),
    Case(
        PROCESSES,
        "every target recovers",  # this line also reports "writes continue while a minority is down" (docs/chaos.md)
        bugs.wait_for_all_voters,
        r"writes stopped although a quorum was up.*the leader h\d acknowledges no post",
        plan("minority:standby", seconds=12, offset=0.2),
    ),
    Case(PROCESSES, "no other process fails", bugs.crash_after_election, _ENDED, KILL_LEADER),
    Case(
        PROCESSES,
        "no other process fails",
        bugs.crash_successor,
        rf"the master of {{target}} .*successors ended 2 times.*{bugs.LAST_WORDS}.*pid {{pid}}",
    ),
    Case(
        PROCESSES,
        "no other process fails",
        bugs.crash_router_between_faults,
        _ENDED,
        plan("kill:standby", "kill:router"),  # the second fault must not explain the crash
        may_also_break=(POSTS, COURSE),  # course clients lose their timelines
    ),
    Case(
        PROCESSES, "no other process fails", bugs.crash_slave_between_faults, _ENDED, plan("kill:standby", "kill:slave")
    ),
    Case(PROCESSES, "no other process fails", bugs.crash_master_at_start, _ENDED_UNSEEN),
    Case(PROCESSES, "no other process fails", bugs.crash_slave_at_start, _ENDED_UNSEEN, plan("kill:slave")),
    Case(PROCESSES, "no other process fails", bugs.crash_router_at_start, _ENDED_UNSEEN, plan("kill:router")),
    Case(PROCESSES, "no other process fails", bugs.crash_at_full_read, _ENDED),
    Case(STOPPED, STOPPED, bugs.skip_post_of_stopped, r"-w1/\d+: .*stopped-1 never received it$", WITH_STOPPED_CLIENT),
    Case(
        STOPPED, STOPPED, bugs.disconnect_stopped, r"-w1/\d+: .*stopped-1 .*ended without a fault", WITH_STOPPED_CLIENT
    ),
)
