"""Connect to the servers of a test directly, whatever `http_proxy` and `https_proxy` say."""

import urllib.request
from collections.abc import Sequence

import grpc

from tinysns.local.ports import free_ports

NO_PROXY_OPTION = ("grpc.enable_http_proxy", 0)

urlopen = urllib.request.build_opener(urllib.request.ProxyHandler({})).open


def plain_channel(address: str, options: Sequence[tuple[str, int | str]] = ()) -> grpc.aio.Channel:
    """Return a channel without TLS that has gRPC's defaults, unlike those of rpc/channels.py."""
    return grpc.aio.insecure_channel(address, (NO_PROXY_OPTION, *options))


def dead_proxy() -> dict[str, str]:
    """Return variables that send every connection to a closed port, unless its program ignores proxies."""
    proxy = f"http://127.0.0.1:{free_ports(1)[0]}"
    variables = {"http_proxy": proxy, "https_proxy": proxy, "grpc_proxy": proxy, "no_proxy": "", "no_grpc_proxy": ""}
    return variables | {name.upper(): value for name, value in variables.items()}
