"""The commands of `sns`. Each imports the client itself, so that --help and completion start fast."""

import hashlib
import json as json_
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC
from tinysns import __version__
from tinysns.cli import (
    accounts,
    client_config,
    deleting,
    inspecting,
    lesson,
    members,
    options,
    play,
    read_commands,
    running,
)
from tinysns.runtime import stdio

if TYPE_CHECKING:
    from tinysns.client import Client, Listing

_EPILOG = """\b
Exit status:
  0    success
  1    request rejected, with no effect
  2    invalid arguments or settings
  3    no response or unknown outcome; for status: unhealthy cluster
  130  interrupted with Ctrl-C

sns takes its routers from the first of: --router, SNS_ROUTERS=HOST:PORT,..., the client.toml that SNS_CONFIG names,
/etc/tinysns/client.toml, a running `sns play`. For TLS, set SNS_CA to the service's CA certificate file.
"""


class _Commands(click.Group):
    def invoke(self, ctx: click.Context) -> object:
        stdio.reopen_closed()
        try:
            result = super().invoke(ctx)
            sys.stdout.flush()
            return result
        except KeyboardInterrupt:  # click would exit with 1, which means a refusal here
            sys.exit(running.EXIT_INTERRUPTED)
        except ImportError as e:
            running.fail_to_import(f"sns {ctx.invoked_subcommand}", e)
        except BrokenPipeError:  # the output was closed, which is not an error
            stdio.discard_output()
            sys.exit()
        except OSError as e:  # the command may have taken effect before its output failed
            stdio.discard_output()
            running.fail(f"{e.filename or 'standard output'}: {e.strerror or e}", running.EXIT_UNKNOWN)


def _show_version(context: click.Context, _: click.Parameter, wanted: bool) -> None:
    """Print the version and a hash of the code, which distinguishes builds of one version."""
    if wanted:
        package, digest = Path(__file__).parents[1], hashlib.sha256()
        for path in sorted({*package.rglob("*.py")} - {*package.glob("lessons/*")}):  # hosts have no lessons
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
    help="Show the version and build, and exit.",
)
def main() -> None:
    """Use and operate Tiny SNS: log in, follow, post, read timelines and check the cluster."""


@main.command()
@options.user
@options.router
@running.with_client
async def login(client: "Client", user: str) -> None:
    """Log in as USER. The first login creates the user."""
    from tinysns.cli.shell.course_texts import welcome

    answer = await client.session().login(user)
    click.echo(welcome(user, answer.outcome))


@main.command()
@options.user
@options.target
@options.router
@running.with_client
async def follow(client: "Client", user: str, target: str) -> None:
    """Follow TARGET as USER. TARGET's later posts appear in USER's timeline."""
    from tinysns.cli import following

    await following.change(client.session(), "follow", user, target)
    click.echo(f"{user} follows {target}")


@main.command()
@options.user
@options.target
@options.router
@running.with_client
async def unfollow(client: "Client", user: str, target: str) -> None:
    """Unfollow TARGET as USER."""
    from tinysns.cli import following

    await following.change(client.session(), "unfollow", user, target)
    click.echo(f"{user} has unfollowed {target}")


@main.command("list")
@options.user
@options.json
@options.router
@running.with_client
async def list_(client: "Client", user: str, as_json: bool) -> None:
    """List all users, and USER's followers and follows. Every user counts as its own follower."""
    from tinysns.cli import paging

    _show_listing(user, await paging.listing(client, user), as_json)


def _show_listing(user: str, listing: "Listing", as_json: bool) -> None:
    if as_json:
        fields = {"users": listing.users, "followers": listing.followers, "following": listing.following}
        click.echo(json_.dumps({"user": user, **fields}))
        return
    click.echo(f"users:     {' '.join(listing.users)}")
    click.echo(f"followers: {' '.join(listing.followers)}")
    click.echo(f"following: {' '.join(listing.following)}")
    if listing.followers == (user,):
        click.echo(f"sns: no other user follows {user}; every user counts as its own follower", err=True)


@main.command(cls=options.CommandWithText)
@options.user
@click.argument("text")
@options.encoding
@options.json
@options.router
@running.with_client
async def post(client: "Client", user: str, text: str, encoding: str | None, as_json: bool) -> None:
    """Post TEXT as USER. If TEXT is -, post each non-blank line of standard input."""
    from tinysns.cli import lines, posting

    if text == "-":
        count = await posting.post_lines(client, user, lines.lines(sys.stdin.buffer, encoding))
        click.echo(json_.dumps({"posts": count}) if as_json else f"posted {count} line{'' if count == 1 else 's'}")
    else:
        position = await client.session().post(user, text)
        click.echo(json_.dumps({"posts": 1, "position": position}) if as_json else f"posted at position {position}")


@main.command()
@click.option("--port", type=click.IntRange(1, 65535), help="Serve the page on this port. [default: a free port]")
@options.router
def watch(port: int | None, routers: tuple[str, ...]) -> None:
    """Serve a read-only page showing the hosts, the leader and the last failover.

    The failover appears only on a cluster host or the playground's machine. Ctrl-C exits.
    """
    play.check_libraries("run this where you deploy, or see `sns status --watch`")
    running.run(play.watch(client_config.endpoints(routers), port or 0))


@main.command()
@click.option("--at-least", default=0, metavar="INDEX", help="Wait for this log index, and copy no unapplied entries.")
@click.option("--verify", is_flag=True, help="Verify FILE's checksum and integrity instead.")
@click.option("--full", is_flag=True, help="With --verify, also check each index and value, which is much slower.")
@click.option(
    "--salvage",
    type=click.Path(path_type=Path),
    metavar="SOURCE",
    help="Build FILE from the readable rows of this corrupt or edited backup instead.",
)
@click.argument("file", type=click.Path(path_type=Path))
def backup(at_least: int, verify: bool, full: bool, salvage: Path | None, file: Path) -> None:
    """Back up this host's database and log to FILE, and print a summary.

    Run it as root on a cluster host; the service keeps running. playbooks/backup.yml runs it on a standby and fetches
    the file. --verify works on any machine, and --salvage on Linux and macOS. Neither modifies its input.
    """
    if sum(map(bool, (at_least, verify, salvage))) > 1:
        raise click.UsageError("use only one of --at-least, --verify and --salvage")
    if full and not verify:
        raise click.UsageError("use --full only with --verify")
    if verify or salvage:
        from tinysns.cli import stored_backup

        summary = stored_backup.salvage(salvage, file) if salvage else stored_backup.verify(file, full=full)
    else:
        from tinysns.cli import host_backup

        summary = host_backup.back_up(client_config.CONFIG.parent, file, at_least)
    click.echo(json_.dumps(summary))


@main.command()
@click.argument("file", type=click.Path(path_type=Path))
@options.router
@running.with_client
async def probe(client: "Client", file: Path) -> None:
    """Measure the longest pause that a client sees.

    The probe changes no data, and updates FILE twice a second until Ctrl-C.
    """
    from tinysns.cli import probing

    await probing.probe(client, file)


@main.command(hidden=True)
@click.argument("phase", type=click.Choice(("look", "prepare", "replace", "confirm", "end")))
@click.option("--cluster", default="", metavar="ID", help="Name the new cluster (prepare) or the old one (replace).")
@click.option("--begin", default=0, metavar="INDEX", help="Start the log at this index or later (prepare).")
@click.argument("file", type=click.Path(path_type=Path), required=False)
def restore(phase: str, cluster: str, begin: int, file: Path | None) -> None:
    """Run one phase of playbooks/restore.yml on this host."""
    from tinysns.cli import host_backup

    click.echo(json_.dumps(host_backup.restore(client_config.CONFIG.parent, phase, cluster, begin, file)))


@main.command()
@options.user
@options.encoding
@options.router
def shell(user: str, encoding: str | None, routers: tuple[str, ...]) -> None:
    """Open the course client's interactive screen as USER.

    The commands are LIST, FOLLOW, UNFOLLOW, TIMELINE, HELP and EXIT (case-insensitive). In the timeline, each line is a
    post. Ctrl-C returns to the commands, Ctrl-D exits, Tab completes, and the arrow keys recall history (stored in
    $XDG_STATE_HOME/tinysns).

    With redirected input, the output matches the course client's and explanations go to standard error. The shell
    waits until all posts are acknowledged, then exits with its commands' highest status.
    """
    from tinysns.cli.shell.commands import run_shell

    sys.exit(running.run(run_shell(client_config.endpoints(routers), user, encoding)))


@main.command()
@click.argument("shell", type=click.Choice(("bash", "zsh", "fish")))
def completion(shell: str) -> None:
    """Print SHELL's tab completion script for commands, options and user names.

    \b
    bash (4.4 or newer)  eval "$(sns completion bash)"     in ~/.bashrc
    zsh                  eval "$(sns completion zsh)"      in ~/.zshrc
    fish                 sns completion fish | source      in ~/.config/fish/config.fish
    """
    from click.shell_completion import BashComplete, FishComplete, ZshComplete

    written_for = {"bash": BashComplete, "zsh": ZshComplete, "fish": FishComplete}[shell]
    click.echo(written_for(main, {}, "sns", "_SNS_COMPLETE").source())


@main.command("help")
@click.argument("command", required=False)
@click.pass_context
def help_(context: click.Context, command: str | None) -> None:
    """List all commands, or show COMMAND's help."""
    main.main([command, "--help"] if command else ["--help"], context.find_root().info_name)


_GROUPS = (*accounts.COMMANDS, *read_commands.COMMANDS, *inspecting.COMMANDS, *members.COMMANDS)
for _command in (*_GROUPS, deleting.delete, play.play, lesson.lesson):
    main.add_command(_command)
for _command in main.commands.values():
    _command.epilog = _EPILOG  # the help of each command also explains exit status and routers


if __name__ == "__main__":
    main(prog_name="sns")
