"""The servers reword every problem, and no diagnosis changes. Each case runs with both wordings."""

import asyncio
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from tests.advice import faults
from tests.advice.commands import Operator, until
from tests.advice.faults import switched_off
from tests.advice.rewording import HOSTILE, switch
from tinysns.domain.advice import Place, next_step
from tinysns.domain.problems import Code, Problem
from tinysns.operators.evidence import overview_of
from tinysns.operators.overview import Role
from tinysns.operators.status import cluster_status

pytestmark = pytest.mark.cluster

PLAIN = pytest.param(False, id="plain", marks=pytest.mark.minutes)
REWORDED = pytest.param(True, id="reworded")


@contextmanager
def wording(operator: Operator, is_reworded: bool) -> Iterator[None]:
    """At the end of the block, check that the chosen wording has reached the commands."""
    if is_reworded:
        switch(operator.cluster.folder).touch()
    yield
    until(operator.status, lambda status: status and (HOSTILE in str(status)) == is_reworded)


def expect(operator: Operator, host: str, role: Role, of_status: list[Problem], of_why: Problem) -> None:
    """Wait for the role of this host, and for the codes and steps of these problems in both places."""
    cluster = operator.cluster
    for place in Place:
        operator.place = place
        steps = {one.code: next_step(one, place) for one in of_status}
        until(operator.steps_of_status, steps.__eq__)
        until(lambda: operator.steps_of_why(host), {of_why.code: next_step(of_why, place)}.__eq__)
    until(
        lambda: overview_of(asyncio.run(cluster_status(cluster.client_routers, cluster.ca))).roles,
        lambda roles: roles[host] is role,
    )


@pytest.mark.parametrize("is_reworded", [PLAIN, REWORDED])
def test_a_master_that_has_never_started_since_a_restart_of_all_hosts(operator: Operator, is_reworded: bool) -> None:
    cluster = operator.cluster
    with ExitStack() as stack, wording(operator, is_reworded):
        with switched_off(cluster, *cluster.names):
            for file in (cluster.folder / "h2/data").rglob("sns.db*"):
                stack.enter_context(faults.damaged(file))
            stack.enter_context(faults.repairs_used_up(cluster.folder / "h2/data"))
        stack.callback(cluster.kill_host, "h2")  # no master may open files that are half restored
        damage = Problem(Code.DATA_DAMAGED, "", {"host": "h2"})
        expect(operator, "h2", Role.CANNOT_START, [damage], damage)
        until(lambda: operator.status().get("problems"), lambda found: is_reworded or "damaged" in str(found))


@pytest.mark.minutes
@pytest.mark.parametrize("is_reworded", [PLAIN, REWORDED])
def test_no_leader(operator: Operator, is_reworded: bool) -> None:
    with wording(operator, is_reworded):
        for host in ("h2", "h3"):
            operator.cluster.kill_host(host)
        down, silent = Problem(Code.VOTERS_DOWN, "", {"hosts": "h2, h3"}), Problem(Code.HOST_SILENT, "", {"host": "h3"})
        expect(operator, "h1", Role.SEARCHING, [down, silent], down)


@pytest.mark.minutes
@pytest.mark.parametrize("is_reworded", [PLAIN, REWORDED])
def test_a_lock(operator: Operator, is_reworded: bool) -> None:
    with faults.database_locked(operator.cluster.folder / "h2/data"), wording(operator, is_reworded):
        faults.write(operator.cluster)
        lock = Problem(Code.STATE_LOCKED, "")
        expect(operator, "h2", Role.REFUSING, [lock], lock)
