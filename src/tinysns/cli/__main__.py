"""The commands of `sns`. Imports of the client stand inside them, so that --help and completion start fast."""

import hashlib
import json as json_
import sys
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING

import click

from tinysns import __version__
from tinysns.cli import client_config, completing, play, running
from tinysns.runtime import stdio

if TYPE_CHECKING:
    from tinysns.client import Client, Listing, TimelinePost

_EPILOG = """\b
Exit status:
  0  done
  1  the service refused it (it had no effect)
  2  wrong usage or settings
  3  nobody answered, the outcome is not known, or (status) something is not well
  130  interrupted with ^C

Routers: --router ADDRESS:PORT (may be repeated), else SNS_ROUTERS=ADDRESS:PORT,..., else /etc/tinysns/client.toml,
else the cluster that `sns play` has started.
With SNS_CA=FILE, the certificate of the service's authority, they are spoken to over TLS.
"""

_MOST = (1 << 64) - 1  # that a message can hold

_user = click.argument("user", shell_complete=completing.users)
_target = click.argument("target", shell_complete=completing.users)
_router = click.option(
    "--router", "routers", multiple=True, metavar="ADDRESS:PORT", help="A router to ask. May be given several times."
)
_json = click.option("--json", "as_json", is_flag=True, help="Answer in JSON.")


class _Commands(click.Group):
    def invoke(self, ctx: click.Context) -> object:
        stdio.reopen_closed()
        try:
            result = super().invoke(ctx)
            sys.stdout.flush()
            return result
        except KeyboardInterrupt:  # click would say "Aborted!" and exit with 1, which means something else here
            sys.exit(running.EXIT_INTERRUPTED)
        except BrokenPipeError:  # the same
            stdio.discard_output()
            sys.exit()
        except OSError as e:  # what was to be done may be done, and only the answer found no place
            stdio.discard_output()
            running.fail(f"{e.filename or 'standard output'}: {e.strerror or e}", running.EXIT_UNKNOWN)


def _show_version(context: click.Context, _: click.Parameter, wanted: bool) -> None:
    """Two builds of one version differ in the hash of their code."""
    if wanted:
        package, digest = Path(__file__).parents[1], hashlib.sha256()
        for path in sorted(package.rglob("*.py")):
            digest.update(f"{path.relative_to(package)}\0".encode() + path.read_bytes())
        click.echo(f"sns, version {__version__}, build {digest.hexdigest()[:12]}")
        context.exit()


@click.group(cls=_Commands, epilog=_EPILOG, context_settings={"help_option_names": ["-h", "--help"]})
@click.option(
    "--version",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_show_version,
    help="Show the version and the build, and exit.",
)
def main() -> None:
    """Tiny SNS: log in, follow, post and read timelines; see how the service is."""


@main.command()
@_user
@_router
def login(user: str, routers: tuple[str, ...]) -> None:
    """Log USER in. The first time makes the user known."""

    from tinysns.cli.shell.course_texts import welcome

    async def work(client: "Client") -> None:
        answer = await client.session().login(user)
        click.echo(welcome(user, answer.outcome))

    running.with_client(routers, work, user)


@main.command()
@_user
@_router
def register(user: str, routers: tuple[str, ...]) -> None:
    """Make the name USER yours: from now on nobody can use it without its token.

    The token is kept in $XDG_CONFIG_HOME/tinysns/tokens, where all commands find it. Elsewhere give it in SNS_TOKEN.
    Do it again for a new token; the old one ends then.
    """
    from tinysns.cli import tokens

    async def work(client: "Client") -> None:
        await client.session().register(user, tokens.prepare(user))
        click.echo(f"{user} is registered; the token is in {tokens.keep(user)}")

    running.with_tls_client(routers, work, user)


@main.command()
@_user
@_router
def revoke(user: str, routers: tuple[str, ...]) -> None:
    """Give the registered name USER back: its token ends, and anybody can use the name."""
    from tinysns.cli import tokens

    async def work(client: "Client") -> None:
        await client.session().register(user, "")
        tokens.forget(user)
        click.echo(f"{user} is anybody's name again")

    running.with_tls_client(routers, work, user)


@main.command()
@_user
@_target
@_router
def follow(user: str, target: str, routers: tuple[str, ...]) -> None:
    """Let USER follow TARGET: posts from now on appear in USER's timeline."""

    async def work(client: "Client") -> None:
        await client.session().follow(user, target)
        click.echo(f"{user} follows {target}")

    running.with_client(routers, work, user)


@main.command()
@_user
@_target
@_router
def unfollow(user: str, target: str, routers: tuple[str, ...]) -> None:
    """Let USER follow TARGET no longer."""

    async def work(client: "Client") -> None:
        await client.session().unfollow(user, target)
        click.echo(f"{user} no longer follows {target}")

    running.with_client(routers, work, user)


@main.command("list")
@_user
@_json
@_router
def list_(user: str, as_json: bool, routers: tuple[str, ...]) -> None:
    """Show all users, who follows USER and whom USER follows."""

    async def work(client: "Client") -> None:
        _show_listing(user, await client.list(user), as_json)

    running.with_client(routers, work, user)


def _show_listing(user: str, listing: "Listing", as_json: bool) -> None:
    if as_json:
        fields = {"users": listing.users, "followers": listing.followers, "following": listing.following}
        click.echo(json_.dumps({"user": user, **fields}))
        return
    click.echo(f"users:     {' '.join(listing.users)}")
    click.echo(f"followers: {' '.join(listing.followers)}")
    click.echo(f"following: {' '.join(listing.following)}")


@main.command()
@_user
@click.argument("text")
@_json
@_router
def post(user: str, text: str, as_json: bool, routers: tuple[str, ...]) -> None:
    """Post TEXT as USER; with - as TEXT, every line of standard input is a post (empty lines are left out)."""
    from tinysns.cli import lines, posting

    async def work(client: "Client") -> None:
        if text == "-":
            count = await posting.post_lines(client, user, lines.lines(sys.stdin.buffer))
            click.echo(json_.dumps({"posts": count}) if as_json else f"posted {count} lines")
        else:
            position = await client.session().post(user, [text])
            click.echo(json_.dumps({"posts": 1, "position": position}) if as_json else f"posted at position {position}")

    running.with_client(routers, work, user)


@main.command()
@_user
@click.option("--follow", "-f", "forever", is_flag=True, help="Wait for new posts, through failovers too.")
@click.option(
    "--after", "after_position", type=click.IntRange(0, _MOST), default=0, metavar="POSITION", help="Only later posts."
)
@click.option("--limit", type=click.IntRange(1), metavar="N", help="End after so many posts.")
@_json
@_router
def timeline(
    user: str, forever: bool, after_position: int, limit: int | None, as_json: bool, routers: tuple[str, ...]
) -> None:
    """Show the posts of those whom USER follows, oldest first. With --json, one object a line."""
    from tinysns.cli import reading

    async def work(client: "Client") -> None:
        async for batch in reading.posts(client, user, after_position, forever, limit):
            click.echo("\n".join(_show_post(p, as_json) for p in batch))

    running.with_client(routers, work, user)


def _show_post(post: "TimelinePost", as_json: bool) -> str:
    if as_json:
        return json_.dumps(asdict(post))
    from tinysns.cli import reading

    return f"{reading.clock(post.time_unix_ns)} {post.author}: {reading.printable(post.text)}"


@main.command()
@click.option("--watch", "-w", is_flag=True, help="Show it again every second, until ^C.")
@_json
@_router
def status(watch: bool, as_json: bool, routers: tuple[str, ...]) -> None:
    """Show every process, who leads, terms and positions. Exit status 3 if something is not well."""
    from tinysns.cli import status_table
    from tinysns.client.status import cluster_status

    if watch and as_json:
        raise click.UsageError("--watch is for people; ask again for another --json")

    async def work() -> None:
        found = await cluster_status(*client_config.entrance(routers))
        status_table.show(found, as_json)
        if problems := found.problems():
            running.fail("not well: " + "; ".join(problems), running.EXIT_UNKNOWN)

    running.run(status_table.watch(client_config.entrance(routers)) if watch else work())


@main.command()
@click.option("--port", type=click.IntRange(1, 65535), help="Port of the page. By default, any that is free.")
@_router
def watch(port: int | None, routers: tuple[str, ...]) -> None:
    """Serve a page that shows the hosts, the leader and the last failover. It cannot change the cluster.

    Ctrl-C ends it. The failover is shown only if this machine is a host of the service, or runs the playground.
    """
    play.check_libraries("run this where you deploy, or see `sns status --watch`")
    from tinysns.cli import watch as watch_
    from tinysns.runtime.process import CannotStart

    try:
        running.run(watch_.serve(client_config.entrance(routers), port or 0))
    except CannotStart as e:
        running.fail(str(e), play.EXIT_CANNOT_START)


@main.command()
@_json
def why(as_json: bool) -> None:
    """On a host of the service: who leads and why, and what happened here. Needs no other host."""
    from tinysns.cli import why as why_

    found = list(why_.lines(why_.look(client_config.CONFIG.parent)))
    if as_json:
        click.echo(json_.dumps(found))
    else:
        why_.show(found)


@main.command()
@click.option("--since", default="1h", show_default=True, metavar="SPAN", help="How far back: 90s, 15m, 2h, 1d.")
@click.option("--host", "hosts", multiple=True, metavar="NAME", help="Only of this host. May be given several times.")
@_json
def logs(since: str, hosts: tuple[str, ...], as_json: bool) -> None:
    """On a host of the service: what the masters and slaves of all hosts said, in one order of time."""
    from tinysns.cli import logs as logs_

    lines, missing = running.run(logs_.collect(client_config.CONFIG.parent, hosts, logs_.span_seconds(since)))
    for line in lines:
        click.echo(logs_.shown(line, as_json))
    if missing:
        running.fail("; ".join(missing), running.EXIT_UNKNOWN)


@main.command()
@click.option("--at-least", default=0, metavar="INDEX", help="Wait until this host has applied the log up to there.")
@click.argument("file", type=click.Path(path_type=Path))
def backup(at_least: int, file: Path) -> None:
    """As root on a host of the service: copy its state to FILE, while it goes on, and print what is in it.

    playbooks/backup.yml does it for you, on a standby, and brings the file home.
    """
    from tinysns.cli import host_backup

    click.echo(json_.dumps(host_backup.back_up(client_config.CONFIG.parent, file, at_least)))


@main.command()
@click.argument("file", type=click.Path(path_type=Path))
@_router
def probe(file: Path, routers: tuple[str, ...]) -> None:
    """Write into FILE, until ^C, the longest pause that a client has seen; what it asks for has no effect."""
    from tinysns.cli import probing

    running.with_client(routers, lambda client: probing.probe(client, file))


@main.command(hidden=True)
@click.argument("phase", type=click.Choice(("look", "prepare", "replace", "confirm", "end")))
@click.option("--cluster", default="", metavar="ID", help="prepare: the new one; replace: whose data may be replaced")
@click.option("--begin", default=0, metavar="INDEX", help="prepare: where the log begins, unless the backup is ahead")
@click.argument("file", type=click.Path(path_type=Path), required=False)
def restore(phase: str, cluster: str, begin: int, file: Path | None) -> None:
    """One phase of playbooks/restore.yml on this host; see master/restoring.py."""
    from tinysns.cli import host_backup

    click.echo(json_.dumps(host_backup.restore(client_config.CONFIG.parent, phase, cluster, begin, file)))


@main.command()
@click.option("--dismiss", type=click.IntRange(1, _MOST), metavar="NODE", help="Take this node out of the group.")
@click.option("--admit", type=click.IntRange(1, _MOST), metavar="NODE", help="Let this node catch up, and then vote.")
@click.option("--seconds", type=click.FloatRange(1), default=60.0, show_default=True, help="How long that may take.")
@_json
@_router
def members(dismiss: int | None, admit: int | None, seconds: float, as_json: bool, routers: tuple[str, ...]) -> None:
    """Show who is a member of the consensus group; dismiss or admit one.

    A master that lost its data is replaced by playbooks/replace.yml, which does this and the rest.
    """
    from tinysns.cli import members_table as table
    from tinysns.client import members as group

    async def work() -> None:
        known, ca = client_config.entrance(routers)
        if dismiss is not None:
            await group.dismiss(known, dismiss, seconds, table.to_masters(), ca)
        if admit is not None:
            await group.admit(known, admit, seconds, table.to_masters(), ca)
        table.show(await group.look(known, seconds, ca), as_json)

    running.run(work())


@main.command()
@_user
@_router
def shell(user: str, routers: tuple[str, ...]) -> None:
    """The interactive screen of the course's client, as USER: LIST, FOLLOW, UNFOLLOW, TIMELINE (in any case), EXIT.

    In the timeline every line is a post; ^C goes back to the commands, ^D ends. ^I completes, the arrow keys bring
    earlier lines back (kept in $XDG_STATE_HOME/tinysns).

    With input from a pipe or a file it prints what the course's client would print, ends with the input once every
    post is acknowledged, and with the worst status of its commands. Explanations go to standard error.
    """
    from tinysns.cli.shell.commands import run_shell

    sys.exit(running.run(run_shell(client_config.entrance(routers), user)))


@main.command()
@click.argument("shell", type=click.Choice(("bash", "zsh", "fish")))
def completion(shell: str) -> None:
    """Print what makes SHELL complete sns: commands, options, and users if a router answers at once.

    \b
    bash (4.4 or newer)  eval "$(sns completion bash)"     in ~/.bashrc
    zsh                  eval "$(sns completion zsh)"      in ~/.zshrc
    fish                 sns completion fish | source      in ~/.config/fish/config.fish
    """
    from click.shell_completion import BashComplete, FishComplete, ZshComplete

    written_for = {"bash": BashComplete, "zsh": ZshComplete, "fish": FishComplete}[shell]
    click.echo(written_for(main, {}, "sns", "_SNS_COMPLETE").source())


main.add_command(play.play)
for _one in main.commands.values():
    _one.epilog = _EPILOG  # who asks about one command gets to read it, too


if __name__ == "__main__":
    main(prog_name="sns")
