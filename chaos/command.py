"""What the command lines of this package share: the option for the inventory, output, and errors without tracebacks."""

import contextlib
import os
import signal
import sys
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

import click
from rich.console import Console

from chaos.errors import CannotRun, cannot_write
from chaos.hosts.default_inventory import LAB_INVENTORY
from chaos.hosts.remotes import RemoteError
from chaos.records.text import readable
from tinysns.client import SnsError
from tinysns.runtime import stdio
from tinysns.runtime.errors import CannotStart

COULD_NOT_RUN = 4  # differs from the exit status of every verdict


class LocalPath(click.Path):
    """A path in which `~` and `$NAME` are expanded as in playbooks. A shell leaves the `~` in `--output=~/runs`."""

    def __init__(self, **checks: Any) -> None:
        super().__init__(path_type=Path, **checks)

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return super().convert(os.path.expanduser(os.path.expandvars(value)), param, ctx)


def inventory_option(shown_default: bool | str = True) -> Callable[[Callable[..., None]], Callable[..., None]]:
    return click.option(
        "-i",
        "--inventory",
        type=LocalPath(),
        default=LAB_INVENTORY,
        envvar="ANSIBLE_INVENTORY",
        show_default=shown_default,
        show_envvar=True,
        help="Use this Ansible inventory.",
    )


local_option = click.option("--local", is_flag=True, help="Use the running playground instead of an inventory.")


def output_option(default: str, help: str, **checks: Any) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Return the option --output. `checks`: those of click.Path."""
    path = LocalPath(**checks)
    return click.option("-o", "--output", type=path, default=Path(default), show_default=True, help=help)


class ReportConsole(Console):
    """A console that ignores a closed pipe, so that a run still writes its report. Raises CannotWrite."""

    def __init__(self) -> None:
        super().__init__(highlight=False)

    def print(self, *objects: Any, **options: Any) -> None:
        try:
            super().print(*(readable(one) if isinstance(one, str) else one for one in objects), **options)
        except OSError as e:
            raise cannot_write("the standard output", e) from e

    def on_broken_pipe(self) -> None:
        self.quiet = True
        stdio.discard_output()


def problem_of(error: BaseException, traceback_file: Path | None = None) -> str:
    """Return the sentence for an error that ends a command. For a bug, also try to write its traceback to the file."""
    match error:
        case click.Abort() | KeyboardInterrupt():
            return "the command was interrupted"
        case click.ClickException():
            return error.format_message()
        case CannotRun() | CannotStart() | RemoteError() | SnsError():
            return str(error)
    attachment = ""
    if traceback_file:
        with contextlib.suppress(OSError):
            traceback_file.write_text(readable("".join(traceback.format_exception(error))), encoding="utf-8")
            attachment = f" with {traceback_file}"
    if isinstance(error, OSError):
        return f"system error: {error}"
    return f"unexpected error, please report it{attachment}: {error!r}"


def run_cli(name: str, command: click.Command) -> None:
    """Run a command. If it fails, print one sentence and exit with `COULD_NOT_RUN`.

    SIGTERM and SIGHUP interrupt it like Ctrl-C, so that it can undo its faults.
    """
    stdio.reopen_closed()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if number == signal.SIGINT or signal.getsignal(number) != signal.SIG_IGN:  # nohup ignores SIGHUP
            signal.signal(number, signal.default_int_handler)
    try:
        with command.make_context(name, sys.argv[1:]) as context:  # command.main would exit by itself
            command.invoke(context)
            sys.stdout.flush()
        return
    except click.exceptions.Exit as e:
        sys.exit(e.exit_code)
    except BrokenPipeError:
        stdio.discard_output()
        sys.exit(COULD_NOT_RUN)
    except click.ClickException as e:
        e.show()
        sys.exit(COULD_NOT_RUN)
    except (Exception, KeyboardInterrupt) as e:
        problem = readable(problem_of(e))
    for stream, text in ((sys.stdout, ""), (sys.stderr, f"{name}: {problem}\n")):
        try:
            print(text, end="", file=stream, flush=True)
        except OSError:
            with contextlib.suppress(OSError):
                stream.close()  # or Python tries again at its exit, and changes the exit status
    sys.exit(COULD_NOT_RUN)
