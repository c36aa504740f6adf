"""A bit has flipped in a stored post: that master does not vote, and its operator learns why and what to run."""

import asyncio
from collections.abc import Callable

from tinysns.cli import why
from tinysns.client import status
from tinysns.local.local_cluster import LocalCluster, until

TEXT = "a post that rots"


async def test_a_damaged_entry_is_explained_by_status_and_why_and_tried_again_slowly(
    make_service: Callable[..., LocalCluster],
) -> None:
    service = make_service(3)
    service.start()
    await service.ready()
    leader = await service.leader()
    host = next(name for name in service.names if name != leader)
    async with service.client() as client:
        session = client.session()
        await session.login("ann")
        for text in ("before", TEXT, "behind"):
            await session.post("ann", [text])
        assert await asyncio.to_thread(service.stop_slave, host) == 0
        (log,) = (service.folder / host / "data/log").glob("*.raftlog")
        log.write_bytes(log.read_bytes().replace(TEXT.encode(), TEXT.replace("rots", "rotz").encode()))
        service.revive(host)

        command = f"run ansible-playbook playbooks/replace.yml -e replace_host={host} -e replace_discard=yes"

        async def explained() -> bool:
            """Not while the next try is under way."""
            problems = (await status.cluster_status(service.routers)).problems()
            known = await asyncio.to_thread(why.look, service.folder / host)
            told = [name for name, sentence in why.lines(known) if command in sentence]
            return told == ["next"] and any("the log is damaged" in s and command in s for s in problems)

        async def waits_long() -> bool:
            return (await status.slave_state(service.slaves[host])).next_start_in_seconds > 3

        await until(explained, "`sns status` and `sns why` say what to do")
        await until(waits_long, "it is not tried again and again")
        await session.post("ann", ["the others go on"])
