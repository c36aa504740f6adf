"""Serves the page of a playground or of a cluster that is only watched, on 127.0.0.1 only.

Any site in the same browser can send requests here. It does not know the random token in the address. `Host` shows
whether a site lets its own name point to 127.0.0.1, and `Origin` which site a request comes from.
"""

import asyncio
import base64
import hashlib
import re
import secrets
import socket
from collections.abc import AsyncIterator, Callable, Generator, Sequence
from contextlib import contextmanager
from importlib import resources
from typing import TypeVar

import msgspec
import uvicorn
from starlette.applications import Starlette
from starlette.datastructures import Headers
from starlette.requests import Request
from starlette.responses import HTMLResponse, PlainTextResponse, Response, StreamingResponse
from starlette.routing import Mount, Route
from starlette.types import ASGIApp, Receive, Scope, Send

from tinysns.client import SnsError
from tinysns.play.live import Live
from tinysns.play.observer import Impossible
from tinysns.play.remote_cluster import RemoteCluster

T = TypeVar("T", bound="_Order")

_SCRIPTS = ("elements.js", "hosts.js", "logs.js", "experiments.js", "traffic.js", "replay.js", "lessons.js", "page.js")
_LOCAL = ("127.0.0.1", "localhost")  # with any port: it can be another one at the near end of an SSH tunnel
_NOTHING_SAVED = '<script type="application/json" id="saved">null</script>'
_MAX_BODY_BYTES = 1024 * 1024
_REST_SECONDS = 0.03  # between two views


class _Order(msgspec.Struct, kw_only=True):
    post: str = ""  # sent right after the order: a second request would come after the failover


class _Kill(_Order):
    host: str
    kind: str


class _Switch(_Order):
    host: str
    on: bool


class _Pause(_Order):
    host: str
    paused: bool


class _Cut(_Order):
    hosts: list[str]


class _Reconnect(_Order):
    host: str = ""  # empty: all


class _Lesson(_Order):
    name: str


class _Post(_Order):
    text: str


class _Crowd(_Order):
    present: bool


class WebPage:
    """Shows a cluster. `actions`: routes with which visitors can change it."""

    def __init__(self, shown: Live | RemoteCluster, listener: socket.socket, actions: Sequence[Route] = ()) -> None:
        self._shown, self._listener = shown, listener
        token = secrets.token_urlsafe(16)
        self.address = f"http://127.0.0.1:{listener.getsockname()[1]}/{token}/"
        self._html = _html()
        self._headers = {"Content-Security-Policy": _policy(self._html), "Cache-Control": "no-store"}
        routes = [
            Route("/", self._page),
            Route("/live", self._views),
            Route("/failover.html", self._failover),
            *actions,
        ]
        errors = {msgspec.DecodeError: _malformed, Exception: _unexpected}
        self._app = _OriginCheck(
            Starlette(routes=[Mount(f"/{token}", routes=routes)], exception_handlers=errors), token
        )

    async def serve(self) -> None:
        """Serve the page until cancelled."""
        config = uvicorn.Config(
            self._app, http="h11", ws="none", lifespan="off", log_config=None, log_level="critical", server_header=False
        )
        await _WebServer(config).serve(sockets=[self._listener])

    async def _page(self, request: Request) -> Response:
        return HTMLResponse(self._html, headers=self._headers)

    async def _failover(self, request: Request) -> Response:
        """Return the page as a file that contains the last failover."""
        data = msgspec.json.encode(self._shown.failover).decode().replace("<", "\\u003c")
        html = self._html.replace(_NOTHING_SAVED, _NOTHING_SAVED.replace("null", data))
        return HTMLResponse(html, headers={"Content-Disposition": "attachment; filename=failover.html"})

    async def _views(self, request: Request) -> Response:
        return StreamingResponse(self._stream(), media_type="text/event-stream", headers={"Cache-Control": "no-store"})

    async def _stream(self) -> AsyncIterator[bytes]:
        self._shown.pages += 1
        last = 0
        try:
            while True:
                changed = self._shown.changed
                view = self._shown.view(last)
                if view.traffic and view.traffic.writes:
                    last = view.traffic.writes[-1].number
                yield b"data: " + msgspec.json.encode(view) + b"\n\n"
                await changed.wait()
                await asyncio.sleep(_REST_SECONDS)
        finally:
            self._shown.pages -= 1


class PlaygroundPage(WebPage):
    """Lets visitors inject faults, post, and start lessons."""

    def __init__(self, live: Live, listener: socket.socket) -> None:
        self._live, observer = live, live.observer
        actions = [
            self._action("/kill", _Kill, lambda order: observer.kill(order.host, order.kind)),
            self._action("/switch", _Switch, lambda order: observer.switch(order.host, order.on)),
            self._action("/pause", _Pause, lambda order: observer.pause(order.host, order.paused)),
            self._action("/cut", _Cut, lambda order: observer.cut(order.hosts)),
            self._action("/reconnect", _Reconnect, lambda order: observer.reconnect(order.host)),
            self._action("/post", _Post, lambda order: live.users.post(order.text)),
            self._action("/crowd", _Crowd, lambda order: live.set_crowd(order.present)),
            self._action("/lesson", _Lesson, lambda order: live.start_lesson(order.name)),
        ]
        super().__init__(live, listener, actions)

    def _action(self, path: str, kind: type[T], act: Callable[[T], None]) -> Route:
        """No action waits for the cluster: a browser has only six connections, and needs one to end an outage."""

        async def handle(request: Request) -> Response:
            try:
                order = msgspec.json.decode(await request.body(), type=kind)
                act(order)
                if order.post:
                    self._live.users.post(order.post)
            except (Impossible, SnsError) as e:
                return PlainTextResponse(str(e), 409)
            return Response(status_code=204)

        return Route(path, handle, methods=["POST"])


class _OriginCheck:
    """Refuses requests of other sites."""

    def __init__(self, app: ASGIApp, token: str) -> None:
        self._app, self._token = app, token.encode()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if problem := self._problem(scope):
            await PlainTextResponse(problem, 403)(scope, receive, send)
        else:
            await self._app(scope, receive, send)

    def _problem(self, scope: Scope) -> str:
        headers = Headers(scope=scope)
        host, origin = headers.get("host", ""), headers.get("origin")
        if host.partition(":")[0] not in _LOCAL:
            return "this page is available on 127.0.0.1 only"
        if origin != f"http://{host}" and (origin is not None or scope["method"] != "GET"):
            return "this request comes from another site"
        if not secrets.compare_digest(f"{scope['path']}/".split("/")[1].encode(), self._token):
            return "open the address that `sns` has printed"
        if int(headers.get("content-length", "0")) > _MAX_BODY_BYTES:
            return "the request is too long"
        return ""


class _WebServer(uvicorn.Server):
    @contextmanager
    def capture_signals(self) -> Generator[None, None, None]:
        """Leave signals to the command that serves the page."""
        yield


async def _malformed(request: Request, error: Exception) -> Response:
    return PlainTextResponse(str(error), 400)


async def _unexpected(request: Request, error: Exception) -> Response:
    return PlainTextResponse(f"unexpected error, please report it: {error!r}", 500)


def _html() -> str:
    """Return the page with its style and scripts inside, so that a saved replay is one file."""

    def read(*names: str) -> str:
        return "\n".join(resources.files(__package__).joinpath(name).read_text(encoding="utf-8") for name in names)

    html = read("page.html").replace("<style></style>", f"<style>\n{read('page.css')}</style>")
    return html.replace("<script></script>", f"<script>\n{read(*_SCRIPTS)}</script>")


def _policy(html: str) -> str:
    """Only the script of the page runs, whatever a post contains."""
    script = re.search("<script>(.*?)</script>", html, re.DOTALL)
    assert script is not None, "a part of the page"
    digest = base64.b64encode(hashlib.sha256(script[1].encode()).digest()).decode()
    return (
        f"default-src 'none'; script-src 'sha256-{digest}'; style-src 'unsafe-inline'; connect-src 'self';"
        " img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    )
