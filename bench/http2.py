"""The least HTTP/2 for one gRPC call at a time, with a stream of answers, and without TLS.

A connection costs a fraction of a gRPC channel, so one process can hold 10,000. The server may send 2 GiB on it.
"""

import asyncio
import struct
from collections.abc import Callable
from typing import cast

from google.rpc import error_details_pb2, status_pb2

_DATA, _HEADERS, _RESET, _SETTINGS, _PING, _GO_AWAY, _WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
_END_STREAM, _ACK, _END_HEADERS = 1, 1, 4
_FRAME = struct.Struct(">IBI")  # length << 8 | type, flags, stream
_MESSAGE = struct.Struct(">BI")  # compressed, length
_WINDOW_BYTES, _FIRST_WINDOW_BYTES = 2**31 - 1, 2**16 - 1
# No table of headers, a large window, and gRPC's "true binary" headers. Trailers then arrive as plain bytes.
_OUR_SETTINGS = struct.pack(">HIHIHI", 1, 0, 4, _WINDOW_BYTES, 0xFE03, 1)
_DETAILS = b"grpc-status-details-bin"


class Connection(asyncio.Protocol):
    def __init__(self) -> None:
        self._received = self._messages = b""
        self._stream = -1
        self._on_message: Callable[[bytes], None] = lambda _: None
        self._end: asyncio.Future[float] = asyncio.get_running_loop().create_future()

    @property
    def is_open(self) -> bool:
        return not self._transport.is_closing()

    def close(self) -> None:
        self._transport.abort()

    async def call(self, path: str, request: bytes, on_message: Callable[[bytes], None]) -> float:
        """Run a call until it or the connection ends. Return the seconds of the error's RetryInfo; 0 without one."""
        if not self.is_open:
            return 0.0
        self._stream += 2
        self._messages, self._on_message, self._end = b"", on_message, asyncio.get_running_loop().create_future()
        headers = {":method": "POST", ":scheme": "http", ":path": path, ":authority": "tinysns"}
        headers |= {"content-type": "application/grpc", "te": "trailers"}
        block = "".join(f"\0{chr(len(name))}{name}{chr(len(value))}{value}" for name, value in headers.items())
        self._transport.write(
            _frame(_HEADERS, _END_HEADERS, self._stream, block.encode("ascii"))
            + _frame(_DATA, _END_STREAM, self._stream, _MESSAGE.pack(0, len(request)) + request)
        )
        return await self._end

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        window = _frame(_WINDOW_UPDATE, 0, 0, (_WINDOW_BYTES - _FIRST_WINDOW_BYTES).to_bytes(4))
        self._transport.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + _frame(_SETTINGS, 0, 0, _OUR_SETTINGS) + window)

    def connection_lost(self, exc: Exception | None) -> None:
        self._finish(0.0)

    def data_received(self, data: bytes) -> None:
        self._received += data
        while len(self._received) >= _FRAME.size:
            length_and_kind, flags, stream = _FRAME.unpack_from(self._received)
            end = _FRAME.size + (length_and_kind >> 8)
            if len(self._received) < end:
                return
            payload, self._received = self._received[_FRAME.size : end], self._received[end:]
            self._on_frame(length_and_kind & 0xFF, flags, stream, payload)

    def _on_frame(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        if kind in (_SETTINGS, _PING) and not flags & _ACK and self.is_open:
            self._transport.write(_frame(kind, _ACK, 0, payload if kind == _PING else b""))
        elif kind == _GO_AWAY:
            self.close()
        elif stream != self._stream:
            return
        elif kind == _DATA:
            self._on_data(payload)
        elif kind == _RESET:
            self._finish(0.0)
        elif kind == _HEADERS and flags & _END_STREAM:
            self._finish(_retry_seconds(payload))

    def _on_data(self, data: bytes) -> None:
        self._messages += data
        while len(self._messages) >= _MESSAGE.size:
            end = _MESSAGE.size + _MESSAGE.unpack_from(self._messages)[1]
            if len(self._messages) < end:
                return
            message, self._messages = self._messages[_MESSAGE.size : end], self._messages[end:]
            self._on_message(message)

    def _finish(self, retry_seconds: float) -> None:
        if not self._end.done():
            self._end.set_result(retry_seconds)


def _frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return _FRAME.pack(len(payload) << 8 | kind, flags, stream) + payload


def _retry_seconds(trailers: bytes) -> float:
    _, found, value = trailers.partition(_DETAILS)
    if not found:
        return 0.0
    length, start = value[0], 1
    if length == 0x7F:  # more groups of seven bits follow (RFC 7541, 5.1)
        for start, byte in enumerate(value[1:], 2):
            length += (byte & 0x7F) << 7 * (start - 2)
            if byte < 0x80:
                break
    status = status_pb2.Status.FromString(value[start + 1 : start + length])  # a zero byte marks it as binary
    retry = error_details_pb2.RetryInfo()
    return next((retry.retry_delay.ToMilliseconds() / 1000 for one in status.details if one.Unpack(retry)), 0.0)
