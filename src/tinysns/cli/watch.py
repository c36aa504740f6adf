"""`sns watch`: the page of the playground for any cluster, read only."""

import asyncio

import click

from tinysns.cli import client_config
from tinysns.play.playground import listen
from tinysns.play.remote_cluster import RemoteCluster
from tinysns.play.web import WebPage


async def serve(endpoints: client_config.Endpoints, port: int) -> None:
    """Serve the page until the caller is interrupted. `port`: 0: any. Raise CannotStart, Unreachable."""
    watcher = RemoteCluster(*endpoints, on_host=(client_config.CONFIG.parent / "slave.toml").exists())
    await watcher.look()
    page = WebPage(watcher, listen(port))
    click.echo(f"Watch the cluster on this page:\n\n  {page.address}\n\nCtrl-C ends the page, not the cluster.")
    await asyncio.gather(page.serve(), watcher.watch())
