"""A slave with a planted bug, to test the checker. No release holds this file.

Once its master has been replaced, its backup router drops the next post of a course client, and ends that timeline.
"""

import contextlib
import sys
from pathlib import Path

import grpc

from tinysns.course.held_posts import HeldPosts
from tinysns.rpc.failures import CallFailed
from tinysns.slave.__main__ import main

_add = HeldPosts.add
_master_pids: dict[HeldPosts, int] = {}  # at the first post of each timeline


async def add(self: HeldPosts, text: str) -> None:
    with contextlib.suppress(ValueError):  # the host has no master at the moment
        pid = int(Path(sys.argv[-1]).with_name("run").joinpath("master.lock").read_text())
        if _master_pids.setdefault(self, pid) != pid:
            raise CallFailed(grpc.StatusCode.UNAVAILABLE, "NO_MASTER", "the master has ended")
    await _add(self, text)


if __name__ == "__main__":
    HeldPosts.add = add
    sys.exit(main())
