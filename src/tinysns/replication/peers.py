"""Calls from this master to the service Master of the others."""

from collections.abc import Awaitable, Callable
from typing import TypeVar

import grpc

from tinysns.rpc.channels import Opener
from tinysns.rpc.tls import MASTER, opener
from tinysns.runtime.settings import MasterSettings, Member
from tinysns.wire.v1 import master_pb2_grpc as services

T = TypeVar("T")


class Peers:
    """Keeps a channel to each peer that responds: TLS handshakes would be an eighth of an idle cluster's work."""

    def __init__(self, settings: MasterSettings) -> None:
        self.listed = [member for member in settings.members if member != settings.me]
        self._open_channel: Opener = opener(settings.tls, MASTER)
        self._idle_channels: dict[Member, grpc.aio.Channel] = {}

    async def call(self, peer: Member, send: Callable[[services.MasterStub], Awaitable[T]]) -> T | None:
        """Return the response to `send(stub)`, or None if the call fails."""
        channel = self._idle_channels.pop(peer, None) or self._open_channel(peer.inner or peer.address)
        try:
            response = await send(services.MasterStub(channel))
        except grpc.aio.AioRpcError:
            return None
        else:
            self._idle_channels.setdefault(peer, channel)
            return response
        finally:
            if self._idle_channels.get(peer) is not channel:
                await channel.close()

    async def close(self) -> None:
        while self._idle_channels:
            await self._idle_channels.popitem()[1].close()
