"""Runs one client process: `python -m chaos.traffic writer|follower|mixer|visitor|course|stopped ...`."""

import gc
import sys
from collections.abc import Coroutine
from pathlib import Path

import click
import uvloop

from chaos.history import Recorder
from chaos.traffic.course_clients import FAMILIES, CourseClient, read_while_stopped
from chaos.traffic.follower import follow
from chaos.traffic.mixer import Mixer
from chaos.traffic.orders import Abandoned, Orders
from chaos.traffic.visitor import Visitor
from chaos.traffic.writer import Pace, write
from tinysns.client import SnsError


@click.group()
def main() -> None:
    """Run one client of a chaos run. The runner starts these processes."""


@main.command()
@click.option("--router", "routers", multiple=True, required=True)
@click.option("--run", required=True)
@click.option("--author", required=True)
@click.option("--history", type=click.Path(path_type=Path), required=True)
@click.option("--every-ms", type=float, required=True)
@click.option("--window", type=int, required=True)
@click.option("--steady", is_flag=True)
def writer(
    routers: tuple[str, ...], run: str, author: str, history: Path, every_ms: float, window: int, steady: bool
) -> None:
    recorder = Recorder(history)
    recorder.write("writer", run=run, author=author)
    pace = Pace(every_ms, window, steady)
    _finish(write(routers, run, author, pace, recorder, Orders()), recorder)


@main.command()
@click.option("--router", "routers", multiple=True, required=True)
@click.option("--user", required=True)
@click.option("--author", "authors", multiple=True, required=True)
@click.option("--only", multiple=True)
@click.option("--history", type=click.Path(path_type=Path), required=True)
def follower(
    routers: tuple[str, ...], user: str, authors: tuple[str, ...], only: tuple[str, ...], history: Path
) -> None:
    recorder = Recorder(history)
    recorder.write("follower", user=user)
    _finish(follow(routers, user, authors, recorder, Orders(), only), recorder)


@main.command()
@click.option("--router", "routers", multiple=True, required=True)
@click.option("--master", "masters", multiple=True, required=True)
@click.option("--user", required=True)
@click.option("--author", "authors", multiple=True, required=True)
@click.option("--history", type=click.Path(path_type=Path), required=True)
def mixer(
    routers: tuple[str, ...], masters: tuple[str, ...], user: str, authors: tuple[str, ...], history: Path
) -> None:
    recorder = Recorder(history)
    recorder.write("mixer", user=user)
    _finish(Mixer(user, authors, recorder).mix(routers, masters, Orders()), recorder)


@main.command()
@click.option("--router", "routers", multiple=True, required=True)
@click.option("--run", required=True)
@click.option("--author", required=True)
@click.option("--family", type=click.Choice(tuple(FAMILIES)), required=True)
@click.option("--history", type=click.Path(path_type=Path), required=True)
def course(routers: tuple[str, ...], run: str, author: str, family: str, history: Path) -> None:
    recorder = Recorder(history)
    recorder.write("course", run=run, author=author, family=family)
    _finish(CourseClient(run, author, recorder, family).use(routers, Orders()), recorder)


@main.command()
@click.option("--router", "routers", multiple=True, required=True)
@click.option("--user", required=True)
@click.option("--history", type=click.Path(path_type=Path), required=True)
def visitor(routers: tuple[str, ...], user: str, history: Path) -> None:
    recorder = Recorder(history)
    recorder.write("visitor", user=user)
    _finish(Visitor(user, recorder).visit(routers, Orders()), recorder)


@main.command()
@click.option("--router", required=True)
@click.option("--user", required=True)
@click.option("--author", required=True)
@click.option("--history", type=click.Path(path_type=Path), required=True)
def stopped(router: str, user: str, author: str, history: Path) -> None:
    recorder = Recorder(history)
    _finish(read_while_stopped(router, user, author, recorder, Orders()), recorder)


def _finish(work: Coroutine[None, None, None], recorder: Recorder) -> None:
    """Run a client, and record its end. If it ends early, record the reason."""
    gc.freeze()  # a full garbage collection of all imported modules would look like a pause of the service
    try:
        uvloop.run(work)
    except (SnsError, Abandoned) as e:
        recorder.write("end", problem=str(e))
        sys.exit(str(e))
    recorder.write("end", problem="")


if __name__ == "__main__":
    main()
