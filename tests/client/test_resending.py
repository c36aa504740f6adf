"""A write that is sent again takes effect once and in order. An error is definite only if nothing took effect."""

import asyncio

import pytest
from grpc import StatusCode

from tests.client.conftest import PATIENT, patient
from tests.client.double import Cluster, Context, Master
from tinysns.client import Client, Indefinite, Session
from tinysns.domain.writes import Login


@patient
async def test_writes_in_flight_when_their_session_expires_take_effect_once_and_in_order(
    cluster: Cluster, session: Session
) -> None:
    """The new session uses the same numbers, while answers for the old one still arrive."""
    texts = [str(n) for n in range(20)]
    cluster.forgotten.update(cluster.model.sessions)
    await asyncio.gather(*(session.post("ada", text) for text in texts))
    assert cluster.posted == texts


async def test_a_master_that_is_too_old_does_not_fail_a_write_that_may_have_taken_effect(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    faults, serve = ["lose the answer", "be too old"], Master.Writes

    async def serve_with_next_fault(master: Master, requests: object, context: Context) -> None:
        fault = faults.pop(0) if faults else ""
        if fault == "be too old":
            await context.read()
            await context.abort(StatusCode.UNIMPLEMENTED, "Method not found!")
        master.cluster.faults = {fault: 1.0}
        await serve(master, requests, context)

    monkeypatch.setattr(Master, "Writes", serve_with_next_fault)
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=PATIENT) as client:
        cluster.write(Login("ada"))
        await client.session().post("ada", "once")
        assert (cluster.posted, faults) == (["once"], [])


@patient
async def test_post_all_fails_indefinitely_if_posts_after_a_refused_one_took_effect(
    cluster: Cluster, session: Session
) -> None:
    cluster.invalid_text = "0"
    with pytest.raises(Indefinite) as raised:
        await session.post_all("ada", map(str, range(200)))
    assert (raised.value.posted, cluster.posted[-1]) == (0, "199")
