"""`sns delete` reports what is definite after a failure."""

from collections.abc import AsyncIterator

import pytest

from tests.client.conftest import PATIENT
from tests.client.double import Cluster
from tests.waiting import until
from tinysns.cli.deletions import delete_all
from tinysns.client import Client, Indefinite
from tinysns.client.low_level import writes_of


async def test_deletions_without_a_response_are_counted_as_unknown() -> None:
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=PATIENT) as client:
        ada = client.user("ada")
        await ada.login()
        posts = [await ada.post(text) for text in "abc"]

        async def positions(*, fails: bool) -> AsyncIterator[int]:
            yield posts[0]
            if fails:
                await writes_of(ada).drain()
                cluster.hang_masters()
            yield posts[1]
            yield posts[2]
            if fails:
                await until(lambda: writes_of(ada)._outbox.on_the_way == 2)
                writes_of(ada).fail("no response")

        with pytest.raises(Indefinite, match=r"deleted: 1, not found: 0, unknown outcome: 2; you can safely run"):
            await delete_all(writes_of(ada), "ada", positions(fails=True))
        cluster.resume_masters()
        tally = await delete_all(writes_of(client.session()), "ada", positions(fails=False))
        assert (tally.deleted + tally.missing, tally.unknown) == (3, 0)
