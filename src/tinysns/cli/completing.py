"""Complete user names on the command line.

The user is waiting, so each router is queried once, with a short deadline. After any error, nothing is completed.
"""

import contextlib

import click

from tinysns.cli import client_config

_ANSWER_SECONDS = 0.2
_MAX_NAMES = 200


def users(ctx: click.Context, parameter: click.Parameter, incomplete: str) -> list[str]:
    """Return the user names that start with `incomplete`. Click calls this as `shell_complete`."""
    try:
        endpoints = client_config.endpoints(ctx.params.get("routers") or ())
    except client_config.SettingsMissing:
        return []
    return [name for name in _all_users(endpoints) if name.startswith(incomplete)][:_MAX_NAMES]


def _all_users(endpoints: client_config.Endpoints) -> list[str]:
    import grpc

    from tinysns.rpc.channels import target
    from tinysns.rpc.tls import ROUTER, client_credentials, named
    from tinysns.wire.csce438.sns_pb2 import MapReply, Request

    with contextlib.ExitStack() as stack:
        answers, options = [], (("grpc.enable_http_proxy", 0), named(ROUTER))
        for router in endpoints.routers:
            if endpoints.ca:
                channel = grpc.secure_channel(target(router), client_credentials(endpoints.ca), options)
            else:
                channel = grpc.insecure_channel(target(router), options)
            stack.enter_context(channel)
            call = channel.unary_unary(
                "/csce438.SNSService/GetFollowerInfo", Request.SerializeToString, MapReply.FromString
            )
            answers.append(call.future(Request(), timeout=_ANSWER_SECONDS))
        for answer in answers:
            with contextlib.suppress(grpc.RpcError):  # try the next router
                return sorted(answer.result().info)
    return []
