"""A local cluster restarts a process, whether or not it can log the end of the previous one."""

import os
import signal

import pytest

from tinysns.local.local_cluster import LocalCluster, until

pytestmark = pytest.mark.cluster


async def test_a_router_restarts_although_its_log_is_on_a_full_disk(service: LocalCluster) -> None:
    log, pid = service.folder / "router.log", service.pid("router")
    log.unlink()
    log.symlink_to("/dev/full")

    async def is_replaced() -> bool:
        service.revive("router")
        return service.pid("router") != pid

    try:
        os.kill(pid, signal.SIGKILL)
        await until(is_replaced, "the router is replaced")
    finally:
        log.unlink()  # reading it would never end
        log.touch()
    await service.ready()
