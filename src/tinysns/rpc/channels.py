"""Open gRPC channels with the same options in all processes.

gRPC waits at least 100 ms before it reconnects. If a server is back or a stream is silent, do not wait for that: close
the channel and open a new one, which takes 4 to 5 ms. Channels do not share connections, so the new one starts afresh.

grpcio is the only transport (ARCHITECTURE.md, decision 9).
"""

from collections.abc import Callable, Sequence
from typing import TypeAlias

import grpc

Options: TypeAlias = Sequence[tuple[str, int | str]]
Opener: TypeAlias = Callable[[str], grpc.aio.Channel]
"""A function that opens a channel to an "address:port"."""

# Longer messages are rejected; servers accept even less (rpc/server.py). A call for a longer list fails, but the LIST
# of a course client gets as many names as fit.
MAX_MESSAGE_BYTES = 4 * 1024 * 1024
# In one message of a Writes stream, which a master submits without a pause. More end the stream with INVALID_ARGUMENT.
MAX_MESSAGE_COMMANDS = 256

_OPTIONS = (
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.min_reconnect_backoff_ms", 2000),  # in fact the timeout of a connection attempt: three round trips
    ("grpc.max_reconnect_backoff_ms", 500),
    ("grpc.max_receive_message_length", MAX_MESSAGE_BYTES),
    ("grpc.max_send_message_length", MAX_MESSAGE_BYTES),
    ("grpc.enable_http_proxy", 0),
    # Detects the loss of a server's host within a minute, if no other check has detected it.
    ("grpc.keepalive_time_ms", 20_000),
    ("grpc.keepalive_timeout_ms", 20_000),
    ("grpc.http2.max_pings_without_data", 0),
)

# For processes that relay messages to slower clients. At most 64 KiB are on the way in each stream. By default, gRPC
# raises this limit with the throughput, to several MiB on a fast network.
SMALL_WINDOWS: Options = (("grpc.http2.bdp_probe", 0),)
# For channels that carry thousands of calls. Also turns off gRPC's retries: we do not use them, and they take 6 KiB for
# each call.
MANY_CALLS: Options = (*SMALL_WINDOWS, ("grpc.enable_retries", 0))
# For clients. They have a watchdog, and the pings of thousands would cost a server more than its heartbeats. The
# window is fixed: to adapt it, gRPC answers posts with pings, which cost more than the posts.
RARE_PINGS: Options = (
    ("grpc.keepalive_time_ms", 120_000),
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", MAX_MESSAGE_BYTES),
)


def target(address: str) -> str:
    """Return the gRPC target for "10.0.0.1:3011". Its address is literal, so a failover needs no name lookup."""
    if address.startswith(("unix:", "ipv4:", "ipv6:")):
        return address
    return f"ipv6:{address}" if address.startswith("[") else f"ipv4:{address}"


def open_channel(
    address: str, options: Options = (), credentials: grpc.ChannelCredentials | None = None
) -> grpc.aio.Channel:
    """Return a channel to a literal address. It connects at the first call, or on `get_state(try_to_connect=True)`.

    Without `credentials` (rpc/tls.py), it does not use TLS.
    """
    options = tuple(dict((*_OPTIONS, *options)).items())  # gRPC would use the first of two values
    if credentials is None:
        return grpc.aio.insecure_channel(target(address), options=options)
    return grpc.aio.secure_channel(target(address), credentials, options=options)
