"""Run a command with an event loop and a client. Turn errors into one sentence and an exit status."""

import functools
import io
import sys
from collections.abc import Awaitable, Callable, Coroutine
from typing import TYPE_CHECKING, Any, NoReturn, TypeVar

import click

from tinysns.cli import client_config, tokens

if TYPE_CHECKING:  # the real import would slow down --help
    from tinysns.client import Client, SnsError, Wait

EXIT_REFUSED = 1
EXIT_UNKNOWN = 3
EXIT_INTERRUPTED = 130  # 128 + SIGINT, as in shells

T = TypeVar("T")

_OUTSIDE = "check the service with playbooks/status.yml; for the lab, use `lab/hosts exec sns ...`"


def with_client(work: Callable[..., Awaitable[None]]) -> Callable[..., None]:
    """Turn a coroutine into a command. It gets a connected client instead of `routers`, with the token of `user`."""

    @functools.wraps(work)
    def command(routers: tuple[str, ...], **arguments: Any) -> None:
        async def main() -> None:
            async with client_of(client_config.endpoints(routers), arguments.get("user", "")) as client:
                await work(client, **arguments)

        run(main())

    return command


def client_of(
    endpoints: client_config.Endpoints, user: str, on_wait: "Callable[[Wait], None] | None" = None
) -> "Client":
    """Return a client that sends the token of `user`, if there is one and the client uses TLS."""
    from tinysns.client import Client

    token = tokens.find(user) if endpoints.ca and user else ""
    return Client(endpoints.routers, ca=endpoints.ca, token=token, on_wait=on_wait)


def run(main: Coroutine[None, None, T]) -> T:
    """Run a coroutine and return its result. On SnsError, print it and exit."""
    import uvloop

    from tinysns.client import SnsError, Unreachable

    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):  # a post may have characters that the terminal cannot encode
            stream.reconfigure(errors="backslashreplace")
    try:
        return uvloop.run(main)
    except SnsError as e:
        outside = isinstance(e, Unreachable) and e.nobody_there and not client_config.CONFIG.exists()
        fail(f"{e}; {_OUTSIDE}" if outside else str(e), status_of(e))


def status_of(error: "SnsError") -> int:
    """Return the exit status for this error."""
    from tinysns.client import Unreachable

    return EXIT_REFUSED if error.definite and not isinstance(error, Unreachable) else EXIT_UNKNOWN


def fail(sentence: str, status: int) -> NoReturn:
    click.echo(f"sns: {sentence}", err=True)
    sys.exit(status)
