"""A cluster goes on with the data that an earlier release left."""

from collections.abc import Callable

import pytest

from tests.integration.judging import digests_agree
from tests.storage import releases
from tinysns.local.local_cluster import LocalCluster


@pytest.mark.parametrize("release", releases.RELEASES)
async def test_data_of_an_earlier_release_is_served_whole(
    release: str, make_service: Callable[..., LocalCluster]
) -> None:
    service = make_service(len(releases.HOSTS))
    releases.unpack(release, service.folder)
    service.start()
    await service.ready()
    async with service.client() as client:
        expected = releases.answers(release)
        for user, answers in expected.items():
            assert (await client.list(user), await client.history(user)) == answers
        await digests_agree(service)

        session = client.session()
        await session.login("newcomer")
        await session.follow("newcomer", "u3")
        await session.post("u3", ["written by this release"])
        (new,) = await client.history("newcomer")
        assert (new.author, new.text) == ("u3", "written by this release")

        restarted = await service.leader()
        service.kill_master(restarted)
        await service.ready()
        _, timeline = expected["u1"]  # who follows u3
        assert await client.history("u1", only=(service.client_masters[restarted],)) == [*timeline, new]
        await digests_agree(service)
