"""A generated stub with only the published service config and channel options (docs/grpc.md)."""

from collections.abc import Iterable
from pathlib import Path

import grpc

from bench.checkout import ROOT

OPTIONS = {
    "grpc.enable_http_proxy": 0,
    "grpc.max_reconnect_backoff_ms": 500,
    "grpc.per_rpc_retry_buffer_size": 2_000_000,
    "grpc.keepalive_time_ms": 6000,
    "grpc.keepalive_timeout_ms": 2000,
    "grpc.http2.ping_timeout_ms": 2000,
    "grpc.http2.max_pings_without_data": 0,
}


def channel_to(masters: Iterable[str], ca: Path | None = None) -> grpc.aio.Channel:
    """Return a channel to all of these masters. With a `ca`, it uses TLS."""
    target = f"ipv4:{','.join(masters)}"
    options = (("grpc.service_config", (ROOT / "proto/service_config.json").read_text()), *OPTIONS.items())
    if ca is None:
        return grpc.aio.insecure_channel(target, options)
    credentials = grpc.ssl_channel_credentials(ca.read_bytes())
    return grpc.aio.secure_channel(target, credentials, (*options, ("grpc.default_authority", "master.tinysns")))
