"""Complete user names on the command line.

The user is waiting, so each router and then one master are queried once, with a short deadline. After any error,
nothing is completed.
"""

import contextlib
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

import click

from tinysns.cli import client_config

if TYPE_CHECKING:  # the real import would slow down --help
    import grpc

_ANSWER_SECONDS = 0.2
_MAX_NAMES = 200  # if more match, none is offered: Tab would insert the common beginning of only some of them


def users(ctx: click.Context, parameter: click.Parameter, incomplete: str) -> list[str]:
    """Return the user names that start with `incomplete`. Click calls this as `shell_complete`."""
    import grpc

    from tinysns.rpc.tls import MASTER

    with contextlib.suppress(client_config.SettingsMissing, grpc.RpcError):
        endpoints = client_config.endpoints(ctx.params.get("routers") or ())
        if master := _find_master(endpoints):
            with _channel(master, MASTER, endpoints) as channel:
                return _names(channel, incomplete)
    return []


def _find_master(endpoints: client_config.Endpoints) -> str:
    """Return the address of a master; empty if no router names one."""
    import grpc

    from tinysns.rpc.tls import ROUTER
    from tinysns.wire.v1.router_pb2 import Route, RouteRequest

    with contextlib.ExitStack() as stack:
        answers = []
        for router in _addresses(endpoints.routers):
            channel = stack.enter_context(_channel(router, ROUTER, endpoints))
            call = channel.unary_unary("/tinysns.v1.Router/GetRoute", RouteRequest.SerializeToString, Route.FromString)
            answers.append(call.future(RouteRequest(), timeout=_ANSWER_SECONDS))
        for answer in answers:
            with contextlib.suppress(grpc.RpcError):  # try the next router
                return answer.result().primary
    return ""


def _addresses(routers: Sequence[str]) -> Iterator[str]:
    from tinysns.rpc.lookup import addresses_of

    for router in routers:
        with contextlib.suppress(OSError):  # an unknown name
            yield from addresses_of(router)


def _names(master: "grpc.Channel", prefix: str) -> list[str]:
    """Raise grpc.RpcError."""
    from tinysns.wire.v1.sns_pb2 import UserPage, UsersRequest

    if not prefix.isascii():  # no name is, and it may not even be UTF-8
        return []
    page = master.unary_unary("/tinysns.v1.Sns/GetUsers", UsersRequest.SerializeToString, UserPage.FromString)
    found = page(UsersRequest(prefix=prefix, limit=_MAX_NAMES), timeout=_ANSWER_SECONDS)
    return [] if found.more else list(found.users)


def _channel(address: str, role: str, endpoints: client_config.Endpoints) -> "grpc.Channel":
    import grpc

    from tinysns.rpc.channels import target
    from tinysns.rpc.tls import client_credentials, named

    options = (("grpc.enable_http_proxy", 0), named(role))
    if endpoints.ca:
        return grpc.secure_channel(target(address), client_credentials(endpoints.ca), options)
    return grpc.insecure_channel(target(address), options)
