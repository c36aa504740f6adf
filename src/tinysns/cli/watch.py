"""`sns watch`: the page of the playground for any cluster, read only."""

import asyncio

import click

from tinysns.cli import settings
from tinysns.play.playground import listen
from tinysns.play.watcher import Watcher
from tinysns.play.web import Page


async def serve(entrance: settings.Entrance, port: int) -> None:
    """Serve the page until the caller is interrupted. `port`: 0: any. Raise CannotStart, Unreachable."""
    watcher = Watcher(*entrance, on_host=(settings.CONFIG.parent / "slave.toml").exists())
    await watcher.look()
    page = Page(watcher, listen(port))
    click.echo(f"Watch the cluster there:\n\n  {page.address}\n\nCtrl-C ends the page, not the cluster.")
    await asyncio.gather(page.serve(), watcher.watch())
