"""A master that is busy with a fan-out is not slow: its followers would take that work to the next master."""

import asyncio
from pathlib import Path

import pytest

from tests.chaos.planted.planting import cluster_with
from tests.integration.slow_offers import compute_at_each_offer
from tinysns.local.local_cluster import LocalCluster
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1.sns_pb2 import TimelineRequest

pytestmark = pytest.mark.cluster

TIMELINES = 25  # their offers share one turn, which is the worst case


async def fan_out_while_others_write(service: LocalCluster) -> None:
    leader = await service.leader()
    busy = next(host for host in service.names if host != leader)
    async with service.client() as client, open_channel(service.masters[busy]) as channel:
        star, fan = client.user("star"), client.user("fan")
        await star.login()
        await fan.login()
        await fan.follow("star")
        request = TimelineRequest(user="fan", quiet=True)
        timelines = [calls.timeline(channel)(request) for _ in range(TIMELINES)]
        await asyncio.gather(*(timeline.read() for timeline in timelines))
        await star.post("hello")
        reading = asyncio.gather(*(timeline.read() for timeline in timelines))
        while not reading.done():  # a master can only lag behind writes
            await fan.post("meanwhile")
            await asyncio.wait([reading], timeout=0.05)
        assert [post.text for message in reading.result() for post in message.posts] == ["hello"] * TIMELINES
        assert not (await service.master_status(busy, 60)).aside  # that would last for seconds


def test_a_master_that_is_busy_with_a_fan_out_does_not_step_aside(tmp_path: Path) -> None:
    with cluster_with([compute_at_each_offer], tmp_path) as service:
        asyncio.run(fan_out_while_others_write(service))
