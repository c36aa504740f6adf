"""The servers and channels of `grpc.aio` in memory, for tests in virtual time. test_network.py compares both.

A connection delays each message, and keeps their order. It has no encryption, no limits and no keepalive.
Only servers wait for their reader: a write of a client never blocks.
"""

import asyncio
import contextvars
import logging
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Generator, Iterable, Sequence
from functools import partial
from types import SimpleNamespace
from typing import Any, NamedTuple, Self

import grpc
from grpc import ChannelConnectivity, StatusCode
from grpc.aio import EOF, AioRpcError, Metadata

DELAY_SECONDS = 0.0002  # of a message, as on a local network
_WINDOW_BYTES = 64 * 1024  # a server waits while its client has so much unread
_CONNECT_SECONDS, _RECONNECT_SECONDS = 2.0, 0.1  # as in tinysns/rpc/channels.py


class Status(NamedTuple):
    code: StatusCode
    details: str = ""
    trailing_metadata: Sequence[tuple[str, str]] = ()


class Network:
    def __init__(self) -> None:
        self.delay_seconds: Callable[[], float] = lambda: DELAY_SECONDS
        """returns the delay of the next message"""
        self.silent = set[str]()
        """addresses that do not answer a request to connect"""
        self.has_tls = False
        """whether servers see their connections as encrypted, so that they accept tokens"""
        self.servers: dict[str, _Server] = {}

    def server(self, interceptors: Sequence[grpc.aio.ServerInterceptor] = (), **_: object) -> "_Server":
        return _Server(self, interceptors)

    def channel(self, target: str, **_: object) -> "_Channel":
        return _Channel(self, target.removeprefix("ipv4:"))

    def reset(self, address: str) -> None:
        """End all connections to this address, and lose the messages on them."""
        for connection in [*self.servers[address].connections] if address in self.servers else []:
            connection.down.lose_messages()
            connection.end_by_server()


def _call_at(when: float, callback: Callable[..., object], *arguments: object) -> asyncio.TimerHandle:
    """A server must not inherit the context of its client, because `close` waits until that is freed."""
    return asyncio.get_running_loop().call_at(when, callback, *arguments, context=contextvars.Context())


class _Line:
    """One direction of a connection. A message is the function that receives it."""

    def __init__(self, network: Network) -> None:
        self._network, self._loop = network, asyncio.get_running_loop()
        self._messages = deque[tuple[float, Callable[[], object]]]()
        self._timer: asyncio.TimerHandle | None = None

    def send(self, receive: Callable[..., object], *arguments: object) -> None:
        self._messages.append((self._loop.time() + self._network.delay_seconds(), partial(receive, *arguments)))
        self._plan()

    def lose_messages(self) -> None:
        self._messages.clear()

    def _plan(self) -> None:
        if self._messages and self._timer is None:
            self._timer = _call_at(self._messages[0][0], self._deliver)

    def _deliver(self) -> None:
        while self._messages and self._messages[0][0] <= self._loop.time():
            self._messages.popleft()[1]()
        self._timer = None
        self._plan()


class _Connection:
    def __init__(self, network: Network, server: "_Server", channel: "_Channel") -> None:
        self.server, self._channel = server, channel
        self.up, self.down = _Line(network), _Line(network)
        self.contexts: dict[_Context, None] = {}  # no set, whose order would differ between runs
        server.connections[self] = None

    def to_server(self, receive: Callable[..., object], *arguments: object) -> None:
        self.up.send(lambda: self in self.server.connections and receive(*arguments))

    def end_by_server(self) -> None:
        self.server.connections.pop(self, None)
        for context in [*self.contexts]:
            context.cancel()
        self.down.send(self._channel.on_lost, self)


# -- the server's side -------------------------------------------------------------------------------------------------


class _Server:
    def __init__(self, network: Network, interceptors: Sequence[grpc.aio.ServerInterceptor]) -> None:
        self.network, self._interceptors, self._address = network, interceptors, ""
        self._generic: list[grpc.GenericRpcHandler] = []
        self._registered: dict[str, grpc.RpcMethodHandler] = {}
        self.connections: dict[_Connection, None] = {}

    def add_generic_rpc_handlers(self, handlers: Iterable[grpc.GenericRpcHandler]) -> None:
        self._generic += handlers

    def add_registered_method_handlers(self, service: str, handlers: dict[str, grpc.RpcMethodHandler]) -> None:
        self._registered |= {f"/{service}/{name}": handler for name, handler in handlers.items()}

    def add_insecure_port(self, address: str) -> int:
        self._address = address
        return int(address.rpartition(":")[2])

    async def start(self) -> None:
        self.network.servers[self._address] = self

    async def stop(self, _grace_seconds: float | None) -> None:
        self.network.servers.pop(self._address, None)
        tasks = [context.task for connection in self.connections for context in connection.contexts]
        for connection in [*self.connections]:
            connection.end_by_server()
        await asyncio.gather(*tasks, return_exceptions=True)

    def find(self, details: Any) -> Awaitable[grpc.RpcMethodHandler | None]:
        async def find(details: Any) -> grpc.RpcMethodHandler | None:
            generic = (one.service(details) for one in self._generic)
            return self._registered.get(details.method) or next(filter(None, generic), None)

        for interceptor in reversed(self._interceptors):
            find = partial(interceptor.intercept_service, find)
        return find(details)


class _Context:
    """One call, as its handler sees it."""

    def __init__(self, connection: _Connection, call: "_Call") -> None:
        self._connection, self._call = connection, call
        self._code, self._details, self._is_over = StatusCode.OK, "", False
        self.requests = asyncio.Queue[Any]()

    def begin(self) -> None:
        self._connection.contexts[self] = None
        self.task = asyncio.create_task(self._serve())

    def cancel(self) -> None:
        if not self._is_over:
            self._close()
            self.task.cancel()

    async def read(self) -> Any:
        request = await self.requests.get()
        return request if request is EOF else (self._handler.request_deserializer or bytes)(request)

    async def write(self, message: Any) -> None:
        await self._call.has_room.wait()
        if self._is_over:
            raise grpc.aio.InternalError("the call has ended")
        data = (self._handler.response_serializer or bytes)(message)
        self._call.count_unread(len(data))
        self._connection.down.send(self._call.answers.put_nowait, data)
        await asyncio.sleep(0)

    async def send_initial_metadata(self, _metadata: Sequence[Any]) -> None:
        return

    async def abort(self, code: StatusCode, details: str = "", trailing_metadata: Sequence[Any] = ()) -> None:
        self._end(Status(code, details, trailing_metadata))
        raise grpc.aio.AbortError

    async def abort_with_status(self, status: grpc.Status) -> None:
        await self.abort(status.code, status.details, status.trailing_metadata)

    def set_code(self, code: StatusCode) -> None:
        self._code = code

    def set_details(self, details: str) -> None:
        self._details = details

    def time_remaining(self) -> float | None:
        return self._call.deadline and max(0.0, self._call.deadline - asyncio.get_running_loop().time())

    def invocation_metadata(self) -> Sequence[tuple[str, str]]:
        return self._call.metadata

    def auth_context(self) -> dict[str, object]:
        return {"transport_security_type": [b"ssl"]} if self._connection.server.network.has_tls else {}

    def peer(self) -> str:
        return "ipv4:127.0.0.1:1"

    async def _serve(self) -> None:
        try:
            self._handler = handler = await self._connection.server.find(SimpleNamespace(method=self._call.method))
            if handler is None:
                await self.abort(StatusCode.UNIMPLEMENTED, "Method not found!")
            serve = handler.unary_unary or handler.unary_stream or handler.stream_unary or handler.stream_stream
            answer = await serve(self._each_request() if handler.request_streaming else await self.read(), self)
            if not handler.response_streaming:
                await self.write(answer)
            self._end(Status(self._code, self._details))
        except grpc.aio.BaseError:
            pass  # the call has ended
        except Exception as error:  # as gRPC does
            logging.exception("a handler has failed")
            code = StatusCode.UNKNOWN if self._code is StatusCode.OK else self._code
            self._end(Status(code, repr(error)))

    async def _each_request(self) -> AsyncIterator[Any]:
        while (request := await self.read()) is not EOF:
            yield request

    def _end(self, status: Status) -> None:
        if not self._is_over:
            self._close()
            self._connection.down.send(self._call.end, status)

    def _close(self) -> None:
        self._is_over = True
        del self._connection.contexts[self]
        self.requests.put_nowait(EOF)


# -- the client's side -------------------------------------------------------------------------------------------------


class _Channel:
    def __init__(self, network: Network, address: str) -> None:
        self._network, self._address, self._loop = network, address, asyncio.get_running_loop()
        self._state, self._changed = ChannelConnectivity.IDLE, asyncio.Event()
        self._connection: _Connection | None = None
        self.calls: dict[_Call, None] = {}

    def get_state(self, try_to_connect: bool = False) -> ChannelConnectivity:
        state = self._state
        if try_to_connect and state is ChannelConnectivity.IDLE:
            self._become(ChannelConnectivity.CONNECTING)
            self._dial()
        return state

    async def wait_for_state_change(self, state: ChannelConnectivity) -> None:
        await asyncio.sleep(0)
        while self._state is state:
            await self._changed.wait()

    async def close(self, grace: None = None) -> None:
        for call in [*self.calls]:
            call.cancel()
        if self._connection is not None:
            self._connection.to_server(self._connection.end_by_server)
        self._connection = None
        self._become(ChannelConnectivity.SHUTDOWN)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def unary_unary(
        self, method: str, request_serializer: Any = None, response_deserializer: Any = None, **_: object
    ) -> Callable[..., "_Call"]:
        def begin(request: Any = None, *, metadata: Any = None, timeout: float | None = None) -> _Call:
            if self._state is ChannelConnectivity.SHUTDOWN:
                raise grpc.aio.UsageError("Channel is closed.")
            call = _Call(self, method, request_serializer or bytes, response_deserializer or bytes, request)
            call.metadata = tuple(metadata or ())
            if header := dict(call.metadata).get("grpc-timeout"):
                timeout = int(header.removesuffix("m")) / 1000
            if timeout is not None:
                call.limit(timeout)
            if self._connection is not None:
                call.open(self._connection)
            elif self.get_state(try_to_connect=True) is ChannelConnectivity.TRANSIENT_FAILURE:
                self._fail_calls("failed to connect to all addresses; Connection refused")
            return call

        return begin

    unary_stream = stream_stream = unary_unary

    def on_lost(self, connection: _Connection) -> None:
        if connection is self._connection:
            self._connection = None
            self._become(ChannelConnectivity.IDLE)
            self._fail_calls("Socket closed")

    def _dial(self) -> None:
        is_silent = self._address in self._network.silent
        seconds = _CONNECT_SECONDS if is_silent else sum(self._network.delay_seconds() for _ in range(3))
        _call_at(self._loop.time() + seconds, self._on_dialed, is_silent)

    def _on_dialed(self, is_silent: bool) -> None:
        if self._state is ChannelConnectivity.SHUTDOWN:
            return
        if not is_silent and (server := self._network.servers.get(self._address)):
            self._connection = _Connection(self._network, server, self)
            self._become(ChannelConnectivity.READY)
            for call in [*self.calls]:
                call.open(self._connection)
        else:
            self._become(ChannelConnectivity.TRANSIENT_FAILURE)
            self._fail_calls(f"failed to connect to all addresses; {'Timeout' if is_silent else 'Connection refused'}")
            _call_at(self._loop.time() + _RECONNECT_SECONDS, self._dial)

    def _fail_calls(self, details: str) -> None:
        for call in [*self.calls]:
            call.end(Status(StatusCode.UNAVAILABLE, details))

    def _become(self, state: ChannelConnectivity) -> None:
        self._state, changed, self._changed = state, self._changed, asyncio.Event()
        changed.set()


class _Call:
    """One call of any kind. `request`: None for a stream of them."""

    def __init__(
        self,
        channel: _Channel,
        method: str,
        encode: Callable[[Any], bytes],
        decode: Callable[[bytes], Any],
        request: Any,
    ) -> None:
        self._channel, self._encode, self._decode = channel, encode, decode
        self._request = None if request is None else encode(request)
        self.method, self.metadata, self.deadline = method, (), None
        self.answers = asyncio.Queue[bytes | None]()
        self.has_room, self._unread_bytes = asyncio.Event(), 0
        self.has_room.set()
        self._is_settled = asyncio.Event()  # it is open, or has ended
        self._connection: _Connection | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._status: Status | None = None
        self._is_cancelled = False
        channel.calls[self] = None

    def limit(self, seconds: float) -> None:
        self.deadline = asyncio.get_running_loop().time() + seconds
        self._timer = _call_at(self.deadline, self._leave, Status(StatusCode.DEADLINE_EXCEEDED, "Deadline Exceeded"))

    def open(self, connection: _Connection) -> None:
        self._connection, self._context = connection, _Context(connection, self)
        connection.to_server(self._context.begin)
        if self._request is not None:
            self._context.requests.put_nowait(self._request)
        self._is_settled.set()

    def end(self, status: Status) -> None:
        if self._status is None:
            self._status = status
            del self._channel.calls[self]
            self.answers.put_nowait(None)
            self._is_settled.set()
            if self._timer is not None:
                self._timer.cancel()

    def count_unread(self, size_bytes: int) -> None:
        self._unread_bytes += size_bytes
        (self.has_room.set if self._unread_bytes < _WINDOW_BYTES else self.has_room.clear)()

    def cancel(self) -> bool:
        if self.done():
            return False
        self._is_cancelled = True
        self._leave(Status(StatusCode.CANCELLED))
        return True

    def done(self) -> bool:
        return self._status is not None

    async def wait_for_connection(self) -> None:
        await self._is_settled.wait()
        if self.done():
            self._raise_for_status()

    async def write(self, message: Any) -> None:
        if self.done():
            raise asyncio.InvalidStateError("RPC already finished.")
        await self.wait_for_connection()
        self._connection.to_server(self._context.requests.put_nowait, self._encode(message))
        await asyncio.sleep(0)

    async def read(self) -> Any:
        try:
            data = None if self._is_cancelled else await self.answers.get()
        except asyncio.CancelledError:
            self.cancel()
            raise
        if data is None:
            self.answers.put_nowait(None)
            self._raise_for_status()
            return EOF
        self.count_unread(-len(data))
        return self._decode(data)

    async def __aiter__(self) -> AsyncIterator[Any]:
        while (message := await self.read()) is not EOF:
            yield message

    def __await__(self) -> Generator[Any, None, Any]:
        answer = yield from self.read().__await__()
        yield from self.read().__await__()  # the status
        return answer

    def _leave(self, status: Status) -> None:
        self.end(status)
        if self._connection is not None:
            self._connection.to_server(self._context.cancel)

    def _raise_for_status(self) -> None:
        if self._is_cancelled:
            raise asyncio.CancelledError
        code, details, trailing_metadata = self._status
        if code is not StatusCode.OK:
            raise AioRpcError(code, Metadata(), Metadata(*trailing_metadata), details)
