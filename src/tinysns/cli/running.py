"""Run a command with an event loop and a client. Turn errors into one sentence and an exit status."""

import io
import sys
from collections.abc import Awaitable, Callable, Coroutine
from typing import TYPE_CHECKING, NoReturn, TypeVar

import click

from tinysns.cli import client_config, tokens

if TYPE_CHECKING:  # the real import would slow down --help
    from tinysns.client import Client, SnsError

EXIT_REFUSED = 1
EXIT_UNKNOWN = 3
EXIT_INTERRUPTED = 130  # 128 + SIGINT, as in shells

T = TypeVar("T")

_OUTSIDE = "check the service with playbooks/status.yml; for the lab, use `lab/hosts exec sns ...`"


def with_client(given_routers: tuple[str, ...], work: "Callable[[Client], Awaitable[None]]", user: str = "") -> None:
    """Run `work` with a connected client, which sends the token of `user` if there is one. Exit on failure."""
    from tinysns.client import Client

    async def main() -> None:
        routers, ca = client_config.endpoints(given_routers)
        async with Client(routers, ca=ca, token=tokens.find(user) if ca and user else "") as client:
            await work(client)

    run(main())


def with_tls_client(given_routers: tuple[str, ...], work: "Callable[[Client], Awaitable[None]]", user: str) -> None:
    """Run `work` with a client that uses TLS. Raise click.UsageError if no CA certificate is configured."""
    if client_config.endpoints(given_routers).ca is None:
        raise click.UsageError("tokens need TLS: set SNS_CA to the file with the service's CA certificate")
    with_client(given_routers, work, user)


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
