"""Runs `sns play` with these arguments in a network namespace of its own, and prints what test_container.py checks.

python -m tests.play.contained [OPTION...]
"""

import asyncio
import json
import re
import subprocess
import sys
import urllib.request
from pathlib import Path

from tests.direct import plain_channel
from tinysns.client import Client
from tinysns.local.local_cluster import HOWEVER_SLOW
from tinysns.rpc import calls
from tinysns.wire.v1 import router_pb2

OUTER_ADDRESS = "127.0.0.2"  # like the outer address of a container, it reaches no server that listens on 127.0.0.1
_LISTENING = "0A"


def ports_on_all_addresses() -> list[int]:
    rows = [line.split() for kind in ("tcp", "tcp6") for line in Path(f"/proc/net/{kind}").read_text().splitlines()]
    addresses = (row[1].split(":") for row in rows if row[3] == _LISTENING)
    return sorted({int(port, 16) for address, port in addresses if not int(address, 16)})


async def named_by(router: str) -> set[str]:
    """Return all addresses that a router gives to a program outside, which calls it at 127.0.0.1."""
    async with plain_channel(router.replace("127.0.0.1", OUTER_ADDRESS)) as channel:
        route = await calls.route(channel)(router_pb2.RouteRequest(router=router))
        known = await calls.known_masters(channel)(router_pb2.MastersRequest(router=router))
        available = router_pb2.Response.FromString(await channel.unary_unary("/tinysns.v1.Router/GetAvailable")(b""))
    return {route.primary, *route.backups, *route.routers, *(one.state.slave for one in known.masters), available.msg}


def switch_off(page: str, host: str) -> None:
    origin = page.rsplit("/", 2)[0]
    headers = {"Host": origin.removeprefix("http://"), "Origin": origin}
    order = json.dumps({"host": host, "on": False}).encode()
    request = urllib.request.Request(f"{page.replace('127.0.0.1', OUTER_ADDRESS)}switch", order, headers)
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()


async def from_outside(printed: str) -> dict[str, object]:
    (page,), (routers,) = re.findall(r"http://\S+", printed), re.findall(r"SNS_ROUTERS=(\S+)", printed)
    named = [await named_by(router) for router in routers.split(",")]
    async with Client("127.0.0.1:3010", limits=HOWEVER_SLOW) as connected:
        await connected.user("ann").post("before")
        switch_off(page, "h1")
        await connected.user("ann").post("after")
    async with Client(routers, limits=HOWEVER_SLOW) as new:
        timeline = aiter(new.timeline("bob", newest=2))
        texts = [(await anext(timeline)).text for _ in range(2)]
    return {"named": sorted(set().union(*named)), "texts": texts}


if __name__ == "__main__":
    command = (sys.executable, "-m", "tinysns.cli", "play", *sys.argv[1:])
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            printed = ""
            while "Ctrl-C" not in printed and (line := process.stdout.readline()):
                printed += line
            seen: dict[str, object] = {"open": ports_on_all_addresses()}
            if "--in-container" in sys.argv:
                seen |= asyncio.run(from_outside(printed))
        finally:
            process.terminate()
            process.stdout.read()
    print(json.dumps(seen | {"status": process.returncode}))
