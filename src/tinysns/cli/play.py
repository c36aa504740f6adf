"""`sns play` and `sns watch`. They import the playground late, so that other commands start fast."""

import os
import sys
from pathlib import Path

import click

from tinysns.cli import client_config, running
from tinysns.course.texts import DIALECTS, SPRING2019

EXIT_CANNOT_START = 2
_LIBRARIES = ("cryptography", "starlette", "tomli_w", "uvicorn")


def _check_hosts(context: click.Context, parameter: click.Parameter, hosts: int | None) -> int | None:
    if hosts in (2, 6):
        raise click.BadParameter(f"{hosts} hosts survive no more failures than {hosts - 1}; use 1, 3, 4, 5 or 7")
    return hosts


@click.command()
@click.option(
    "--hosts",
    type=click.IntRange(1, 7),
    callback=_check_hosts,
    help="Start this many voters: 1, 3, 4, 5 or 7. [default: 4, or those in DIR]",
)
@click.option(
    "--readers",
    type=click.IntRange(0, 5),
    help="Add this many read replicas, which do not vote. [default: 0, or those in DIR]",
)
@click.option(
    "--dialect",
    type=click.Choice([*DIALECTS]),
    default=SPRING2019.name,
    show_default=True,
    help="Send course clients this year's reply texts; see docs/course.md.",
)
@click.option(
    "--keep",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Keep the data in DIR and resume from it, instead of deleting it on exit.",
)
@click.option("--port", type=click.IntRange(1, 65535), help="Serve the page on this port. [default: a free port]")
@click.option("--no-page", is_flag=True, help="Serve no page.")
@click.option(
    "--in-container",
    is_flag=True,
    help="Listen on all addresses, on fixed ports to publish: 3009 for the page, 3010 to 3045 for"
    " programs. Outside a container, this exposes the cluster to your network.",
)
def play(
    hosts: int | None,
    readers: int | None,
    dialect: str,
    keep: Path | None,
    port: int | None,
    no_page: bool,
    in_container: bool,
) -> None:
    """Start a local cluster, without root.

    Open the printed address to watch the hosts and inject faults. Programs connect to port 3010 or, if that is taken,
    the printed one. Ctrl-C stops the cluster.
    """
    try:
        import raftnode  # noqa: F401  # here, because its error is clearer than that of a server without it

        check_libraries("deployed hosts have no playground")
        from tinysns.client import SnsError
        from tinysns.play import playground
        from tinysns.runtime.process import CannotStart
    except ModuleNotFoundError:  # the main command explains an installation without the servers
        raise
    except ImportError as e:
        remedy = "install Tiny SNS again, on a file system that is not mounted with noexec"
        running.fail(f"cannot load a library: {e}; {remedy}", EXIT_CANNOT_START)
    try:
        other = os.environ.get("SNS_ROUTERS") or os.environ.get("SNS_CONFIG") or client_config.CONFIG.exists()
        setup = playground.Setup(hosts, readers, dialect, keep, in_container)
        playground.run(setup, None if no_page else port or 0, _program(), found_by_sns=not other)
    except (CannotStart, TimeoutError, SnsError) as e:
        running.fail(str(e), EXIT_CANNOT_START)
    except BrokenPipeError:  # the output was closed
        raise
    except OSError as e:
        running.fail(f"{e.filename or 'cannot start a cluster'}: {e.strerror or e}", EXIT_CANNOT_START)
    except MemoryError:
        running.fail("no memory is free; end other programs", EXIT_CANNOT_START)


async def watch(endpoints: client_config.Endpoints, port: int) -> None:
    """Serve the read-only page of a cluster until cancelled. With port 0, use a free one. Raise Unreachable."""
    import asyncio

    from tinysns.play.playground import listen
    from tinysns.play.remote_cluster import RemoteCluster
    from tinysns.play.web import WebPage
    from tinysns.runtime.process import CannotStart

    cluster = RemoteCluster(*endpoints, on_host=(client_config.CONFIG.parent / "slave.toml").exists())
    await cluster.look()
    try:
        page = WebPage(cluster, listen(port))
    except CannotStart as e:
        running.fail(str(e), EXIT_CANNOT_START)
    click.echo(f"Watch the cluster on this page:\n\n  {page.address}\n\nCtrl-C ends the page, not the cluster.")
    await asyncio.gather(page.serve(), cluster.watch())


def check_libraries(advice: str) -> None:
    """End the command with this advice if a library of the page is missing, as on deployed hosts."""
    from importlib.util import find_spec

    if missing := [library for library in _LIBRARIES if find_spec(library) is None]:
        running.fail(f"{', '.join(missing)} not found; {advice}", EXIT_CANNOT_START)


def _program() -> str:
    """Return the command that runs `sns` in another terminal."""
    import shlex
    import shutil

    called, found = Path(sys.argv[0]).absolute(), shutil.which("sns")
    if called.name != "sns" or (found and os.path.samefile(found, called)):
        return "sns"
    return shlex.quote(str(called))
