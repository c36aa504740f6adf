"""For each code, the commands give the same diagnosis whatever the servers' sentence is."""

from dataclasses import replace

import pytest

from tests.advice.rewording import HOSTILE
from tinysns.cli import why
from tinysns.domain.advice import Place, next_step
from tinysns.domain.problems import Code, Problem
from tinysns.operators.evidence import overview_of
from tinysns.operators.health import findings_of
from tinysns.operators.states import KnownMaster, RouterState, SlaveState
from tinysns.operators.status import ClusterStatus, state_in
from tinysns.rpc.problems import encode_problem
from tinysns.wire.v1 import master_pb2

NODES = (1, 2, 3)
OTHER_SENTENCES = ("h3 has no contact with a leader", "starting", "h3 is stopping", "h3 is slower than the others")


def cluster_with(cause: Problem, *, runs: bool) -> ClusterStatus:
    """h1 leads. The master of h3 reports this problem, while it runs or as the reason of a failed start."""
    listed = [{"name": f"h{n}", "node": n} for n in NODES]
    replies = [
        master_pb2.MasterStatus(name=f"h{n}", node=n, serving=True, leader=1, term=1, voters=NODES, listed=listed)
        for n in NODES
    ]
    replies[0].role = master_pb2.LEADER
    replies[2].serving = False
    replies[2].MergeFrom(master_pb2.MasterStatus(problem=cause.sentence, cause=encode_problem(cause)))
    masters = [state_in(reply, f"10.0.0.{reply.node}:3011") for reply in replies]
    slaves = [SlaveState(f"10.0.0.{n}:3012", name=f"h{n}", state="serving") for n in NODES]
    slaves[2] = replace(
        slaves[2], state="unwell", master_incarnation=int(runs), master_problem=cause.sentence, master_cause=cause
    )
    if not runs:
        masters[2] = type(masters[2])(masters[2].address, "nothing listens there", "h3")
    known = tuple(KnownMaster(master.address, master.name, not master.unreachable) for master in masters)
    return ClusterStatus((RouterState("10.0.0.1:3010", name="h1", masters=known),), tuple(masters), tuple(slaves))


def diagnosis(cluster: ClusterStatus, place: Place) -> tuple[object, ...]:
    of_status = [(one.problem.code, next_step(one.problem, place), one.spares_quorum) for one in findings_of(cluster)]
    known = why.Known(
        cluster.slaves[2], cluster.masters[2], cluster.routers[0], (), "", 0, other_masters=cluster.masters[:2]
    )
    of_why = [line for line in why.lines(replace(known, place=place)) if line[0] in ("next", "code")]
    assert of_status
    assert of_why
    return of_status, of_why, overview_of(cluster).roles


@pytest.mark.parametrize("runs", [True, False], ids=["the master runs", "it cannot start"])
@pytest.mark.parametrize("place", Place)
def test_no_sentence_changes_a_diagnosis(place: Place, runs: bool) -> None:
    for code in Code:
        plain = diagnosis(cluster_with(Problem(code, "something is wrong"), runs=runs), place)
        for sentence in (HOSTILE, *OTHER_SENTENCES):
            assert diagnosis(cluster_with(Problem(code, sentence), runs=runs), place) == plain, (code, sentence)
