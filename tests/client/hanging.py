"""A server that a test can hang, and whose calls it can watch and disturb. The handlers do not notice."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import grpc

from tests.service.process import Process
from tinysns.rpc.call_ends import function_of, replaced

Context = Any  # grpc.aio.ServicerContext[Any, Any]
Serve = Callable[[], Awaitable[Any]]


class Hanging(Process, grpc.aio.ServerInterceptor):
    """While it hangs, as if by SIGSTOP, its calls neither begin nor end, and no message passes."""

    def __init__(self, address: str) -> None:
        super().__init__(address, [self])
        self.calls = Counter[str]()  # that have arrived, by method: "Writes", "course List"
        self.running = asyncio.Event()  # cleared: hung
        self.running.set()

    @property
    def well(self) -> bool:
        return self.alive and self.running.is_set()

    def hang(self) -> None:
        self.running.clear()

    def resume(self) -> None:
        self.running.set()

    async def start(self) -> None:
        self.resume()
        await super().start()

    async def kill(self) -> None:
        await super().kill()
        self.resume()

    async def surround(self, method: str, request: Any, context: Context, serve: Serve) -> Any:
        """Make one call. `serve` runs its handler."""
        return await serve()

    def on_received(self, method: str, message: Any) -> Any:
        """Return the message of a stream that the handler gets."""
        return message

    def on_sent(self, method: str, message: Any) -> None:
        return

    async def intercept_service(self, continuation: Any, details: grpc.HandlerCallDetails) -> Any:
        if (handler := await continuation(details)) is None:
            return None
        service, _, method = details.method.rpartition("/")
        name = method if service.startswith("/tinysns.") else f"course {method}"
        return replaced(handler, partial(self._call, name, function_of(handler)), handler.request_deserializer)

    async def _call(self, method: str, handler: Any, request: Any, context: Context) -> Any:
        self.calls[method] += 1
        context = _WhileRunning(context, self, method)

        async def serve() -> Any:
            await self.running.wait()
            answer = await handler(request, context)
            await self.running.wait()
            return answer

        return await self.surround(method, request, context, serve)


class _WhileRunning:
    """The context of a call."""

    def __init__(self, context: Context, process: Hanging, method: str) -> None:
        self._context, self._process, self._method = context, process, method

    def __getattr__(self, name: str) -> Any:
        return getattr(self._context, name)

    async def read(self) -> Any:
        message = await self._context.read()
        await self._process.running.wait()
        return message if message is grpc.aio.EOF else self._process.on_received(self._method, message)

    async def write(self, message: Any) -> None:
        await self._process.running.wait()
        await self._context.write(message)
        self._process.on_sent(self._method, message)

    async def abort_with_status(self, status: grpc.Status) -> None:
        await self._process.running.wait()
        await self._context.abort_with_status(status)
