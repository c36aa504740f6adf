"""How a command runs: an event loop, a client in it, and errors turned into one sentence and an exit status."""

import io
import sys
from collections.abc import Awaitable, Callable, Coroutine
from typing import TYPE_CHECKING, NoReturn, TypeVar

import click

from tinysns.cli import client_config, tokens

if TYPE_CHECKING:  # the real import costs more than --help should
    from tinysns.client import Client, SnsError

EXIT_REFUSED = 1
EXIT_UNKNOWN = 3
EXIT_INTERRUPTED = 130  # 128 + SIGINT, as shells have it

T = TypeVar("T")

_OUTSIDE = "playbooks/status.yml says whether the service is up; one in the lab is reached by `lab/hosts exec sns ...`"


def with_client(given_routers: tuple[str, ...], work: "Callable[[Client], Awaitable[None]]", user: str = "") -> None:
    """Runs `work` with a connected client; leaves the process with the right status if it fails. `user`: in whose name;
    if it is registered, its token is shown."""
    from tinysns.client import Client

    async def main() -> None:
        routers, ca = client_config.entrance(given_routers)
        async with Client(routers, ca=ca, token=tokens.find(user) if ca and user else "") as client:
            await work(client)

    run(main())


def with_tls_client(given_routers: tuple[str, ...], work: "Callable[[Client], Awaitable[None]]", user: str) -> None:
    """The same for what others must not read."""
    if client_config.entrance(given_routers).ca is None:
        raise click.UsageError("tokens go over TLS only: name the certificate of the service's authority in SNS_CA")
    with_client(given_routers, work, user)


def run(main: Coroutine[None, None, T]) -> T:
    """Runs a coroutine to its end; leaves the process with the right status if it fails."""
    import uvloop

    from tinysns.client import SnsError, Unreachable

    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):  # a post may hold what this terminal's encoding does not
            stream.reconfigure(errors="backslashreplace")
    try:
        return uvloop.run(main)
    except SnsError as e:
        outside = isinstance(e, Unreachable) and e.nobody_there and not client_config.CONFIG.exists()
        fail(f"{e}; {_OUTSIDE}" if outside else str(e), status_of(e))


def status_of(error: "SnsError") -> int:
    """The exit status that says what this error says."""
    from tinysns.client import Unreachable

    return EXIT_REFUSED if error.definite and not isinstance(error, Unreachable) else EXIT_UNKNOWN


def fail(sentence: str, status: int) -> NoReturn:
    click.echo(f"sns: {sentence}", err=True)
    sys.exit(status)
