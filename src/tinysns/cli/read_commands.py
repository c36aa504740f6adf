"""The commands of `sns` that read one list of users or posts. Each imports the client itself, as in __main__.py."""

import json
from collections.abc import Callable, Sequence
from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING, Any, TypeVar

import click

from tinysns.cli import completing, options, running

if TYPE_CHECKING:
    from tinysns.cli.paging import ReadPosts, ReadUsers
    from tinysns.client import Client, TimelinePost

F = TypeVar("F", bound=Callable[..., Any])


def _together(*decorators: Callable[[Any], Any]) -> Callable[[F], F]:
    def decorate(command: F) -> F:
        for decorator in reversed(decorators):
            command = decorator(command)
        return command

    return decorate


_post_options = _together(
    click.option(
        "--after",
        "after_position",
        type=click.IntRange(0, options.UINT64),
        default=0,
        metavar="POSITION",
        help="Show only posts after POSITION.",
    ),
    click.option("--newest-first", is_flag=True, help="Show the newest post first."),
    click.option(
        "--before",
        "before_position",
        type=click.IntRange(1, options.UINT64),
        metavar="POSITION",
        help="Show only posts before POSITION, newest first.",
    ),
    click.option("--limit", type=click.IntRange(1), metavar="N", help="Stop after N posts."),
    options.json,
    options.router,
)
_user_options = _together(
    click.option("--prefix", default="", metavar="TEXT", help="Show only names with this prefix."),
    click.option("--after", default="", metavar="NAME", help="Show only names after NAME."),
    click.option("--limit", type=click.IntRange(1), metavar="N", help="Stop after N names."),
    click.option("--count", is_flag=True, help="Print only the count."),
    options.json,
    options.router,
)


@click.command()
@_user_options
@running.with_client
async def users(client: "Client", **chosen: Any) -> None:
    """List all users, sorted, one per line."""
    await _show_users(client.users_page, **chosen)


@click.command()
@options.user
@_user_options
@running.with_client
async def followers(client: "Client", user: str, **chosen: Any) -> None:
    """List the other users that follow USER."""
    await _show_users(partial(client.followers_page, user), **chosen)


@click.command()
@options.user
@_user_options
@running.with_client
async def following(client: "Client", user: str, **chosen: Any) -> None:
    """List the other users that USER follows."""
    await _show_users(partial(client.following_page, user), **chosen)


async def _show_users(
    read: "ReadUsers", *, prefix: str, after: str, limit: int | None, count: bool, as_json: bool
) -> None:
    from tinysns.cli import paging

    if count:
        if after or limit:
            raise click.UsageError("--count cannot be combined with --after or --limit")
        total = (await read("", limit=1, prefix=prefix, count=True)).total
        click.echo(json.dumps({"total": total}) if as_json else total)
        return
    page = await paging.users(read, after, limit, prefix)
    if as_json:
        click.echo(json.dumps({"users": page.users, "more": page.more}))
        return
    click.echo("".join(f"{name}\n" for name in page.users), nl=False)
    if page.more:
        click.echo(f"sns: there are more names; continue with --after={page.cursor}", err=True)


@click.command()
@options.user
@click.option("--follow", "-f", "forever", is_flag=True, help="Wait for new posts, even during failovers.")
@_post_options
@running.with_client
async def timeline(client: "Client", user: str, forever: bool, **chosen: Any) -> None:
    """Show USER's timeline, oldest first. With --json, print one object per line."""
    from tinysns.cli import reading

    if chosen["newest_first"] or chosen["before_position"]:
        if forever:
            raise click.UsageError("--follow cannot be combined with --newest-first or --before")
        is_empty = not await _show_pages(partial(client.timeline_page, user), **chosen)
    else:
        is_empty = True
        async for batch in reading.posts(client, user, chosen["after_position"], forever, chosen["limit"]):
            is_empty = False
            _show_posts(batch, chosen["as_json"])
    if is_empty and not (chosen["as_json"] or chosen["after_position"] or chosen["before_position"]):
        click.echo(
            f"sns: this timeline is empty: it shows what others post while {user} follows them;"
            f" for {user}'s own posts, run `sns posts {user}`",
            err=True,
        )


@click.command()
@click.argument("author", shell_complete=completing.users)
@_post_options
@running.with_client
async def posts(client: "Client", author: str, **chosen: Any) -> None:
    """Show AUTHOR's posts, oldest first. With --json, print one object per line."""
    await _show_pages(partial(client.author_page, author), **chosen)


async def _show_pages(
    read: "ReadPosts",
    *,
    after_position: int,
    newest_first: bool,
    before_position: int | None,
    limit: int | None,
    as_json: bool,
) -> int:
    """Print the posts, and return how many."""
    from tinysns.cli import paging

    forwards = not (newest_first or before_position)
    if after_position and not forwards:
        raise click.UsageError("--after cannot be combined with --newest-first or --before")
    count = 0
    async for page in paging.post_pages(read, before_position or after_position, limit, forwards):
        count += len(page.posts)
        _show_posts(page.posts, as_json)
    if page.more and not as_json:
        option = "--after" if forwards else "--before"
        click.echo(f"sns: there are more posts; continue with {option}={page.cursor}", err=True)
    return count


def _show_posts(found: "Sequence[TimelinePost]", as_json: bool) -> None:
    from tinysns.cli.reading import clock, printable

    lines = (
        json.dumps(asdict(post)) if as_json else f"{clock(post.time_unix_ns)} {post.author}: {printable(post.text)}"
        for post in found
    )
    click.echo("".join(f"{line}\n" for line in lines), nl=False)


COMMANDS = (users, followers, following, timeline, posts)
