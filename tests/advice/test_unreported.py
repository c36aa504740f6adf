"""After a restart of all hosts, no router knows a master that does not start. Its slave is the only evidence."""

from tinysns.domain.advice import Place, next_step
from tinysns.domain.problems import Code, Problem
from tinysns.operators.health import findings_of
from tinysns.operators.states import KnownMaster, ListedMaster, MasterState, RouterState, SlaveState
from tinysns.operators.status import ClusterStatus


def steps_with(slave: SlaveState) -> list[str]:
    """Return the steps for a cluster of two voters: h1, which waits for a leader, and the host of this slave."""
    listed, cause = (ListedMaster("h1", 1), ListedMaster("h2", 2)), Problem(Code.NO_LEADER, "no leader")
    master = MasterState("10.0.0.1:3011", name="h1", node=1, voters=(1, 2), listed=listed, cause=cause)
    router = RouterState("10.0.0.1:3010", name="h1", masters=(KnownMaster(master.address, "h1", connected=True),))
    cluster = ClusterStatus(
        (router,), (master,), (SlaveState("10.0.0.1:3012", name="h1", state="unwell"),), (), (slave,)
    )
    return [next_step(finding.problem, Place.DEPLOYED) for finding in findings_of(cluster)]


def test_a_master_that_crashes_at_each_start_is_no_fault_of_the_network() -> None:
    steps = steps_with(SlaveState("10.0.0.2:3012", name="h2", state="backing-off"))
    assert steps == ["bring back h2", "run `sns why` on h2"]


def test_a_host_that_refuses_connections_to_its_slave_needs_a_look() -> None:
    assert "`sns why`" in steps_with(SlaveState("10.0.0.2:3012", "nothing listens there", "h2"))[-1]
