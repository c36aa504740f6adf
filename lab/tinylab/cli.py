"""The command line of `lab/hosts`."""

from __future__ import annotations

import argparse
import os
import sys

from . import commands, preflight
from .image import SUITES
from .lock import exclusive
from .process import LabError
from .settings import DEFAULT_HOSTS, ENVIRONMENT, MAX_HOSTS, Lab, from_environment

DESCRIPTION = """\
Run up to twelve Debian hosts on this machine, each with its own systemd, sshd, addresses and data disk.
Their networks are in a separate namespace. Use `exec` or `ssh` to reach them.
Needs root."""


def main(arguments: list[str]) -> int:
    """Run one command, and return the exit code. Errors are one sentence on standard error, with code 1."""
    options = _parser().parse_args(arguments)
    try:
        if options.command != "check":
            preflight.check_root()
        status = _dispatch(from_environment(os.environ), options)
        sys.stdout.flush()
        return status
    except LabError as error:
        print(f"lab: {error}", file=sys.stderr)
        return 1
    except BrokenPipeError:  # a program such as head has ended; the next line prevents another error at exit
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 0
    except OSError as error:  # for example a full or read-only disk; the text names the file
        print(f"lab: {error}; fix this, then run the command again", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("lab: interrupted; run the command again to finish it", file=sys.stderr)
        return 130


def _dispatch(lab: Lab, options: argparse.Namespace) -> int:
    match options.command:
        case "check":
            return commands.check(lab)
        case "status":
            return commands.status(lab)
        case "ssh":
            commands.open_ssh(lab, options.host, _words(options.words), options.print)
        case "exec":
            commands.execute(lab, _words(options.words))
        case _:
            with exclusive(lab):
                _change(lab, options)
    return 0


def _change(lab: Lab, options: argparse.Namespace) -> None:
    match options.command:
        case "up":
            commands.up(lab, options.hosts, options.suites)
        case "down":
            commands.down(lab)
        case "purge":
            commands.purge(lab)
        case "power-cut":
            commands.power_cut(lab, options.host)
        case "boot":
            commands.boot(lab, options.host)


def _words(words: list[str]) -> list[str]:
    """Remove a leading `--`, which only some versions of argparse keep."""
    return words[1:] if words[:1] == ["--"] else words


def _suites(text: str) -> list[str]:
    suites = text.split(",")
    if not all(suite.isalpha() for suite in suites):
        raise argparse.ArgumentTypeError(f"{text!r} must be code names of Debian, such as bookworm,trixie")
    return suites


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="lab/hosts",
        description=DESCRIPTION,
        epilog=ENVIRONMENT,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    verbs = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")

    def verb(name: str, text: str) -> argparse.ArgumentParser:
        return verbs.add_parser(name, help=text, description=text[0].upper() + text[1:] + ".")

    verb("check", "check whether this machine can run the lab; exit code 3 if it cannot")
    up = verb("up", "create and boot the hosts that are not running")
    up.add_argument(
        "--hosts",
        type=int,
        choices=range(1, MAX_HOSTS + 1),
        default=DEFAULT_HOSTS,
        metavar="N",
        help=f"run h1 to hN, at most {MAX_HOSTS}; others are shut down and keep their disks (default: {DEFAULT_HOSTS})",
    )
    up.add_argument(
        "--suites",
        type=_suites,
        default=[],
        metavar="SUITE,...",
        help="assign these Debian releases to new hosts round-robin, such as bookworm,trixie (default: that of LAB_APT,"
        f" else this machine's if it is {' or '.join(SUITES.values())}, else {SUITES[min(SUITES)]})",
    )
    verb("down", "stop and remove the hosts and their data; the built root file system stays")
    verb("status", "print one line per host; exit code 3 unless all respond")
    into = verb("ssh", "open a shell or run a command on a host, as the user lab with sudo")
    into.add_argument("host", metavar="HOST", help=f"h1 to h{MAX_HOSTS}")
    into.add_argument("--print", action="store_true", help="print the ssh command line instead of running it")
    into.add_argument("words", nargs=argparse.REMAINDER, metavar="CMD", help="the command, for the host's shell")
    run = verb("exec", "run a local command inside the hosts' networks (clients, chaos, benchmarks)")
    run.add_argument("words", nargs=argparse.REMAINDER, metavar="CMD", help="the command and its arguments")
    cut = verb("power-cut", "cut power to hosts simultaneously; /srv/data loses all writes that were not fsynced")
    boot = verb("boot", "boot hosts that are off; they keep their disks")
    for switch in (cut, boot):
        switch.add_argument("host", nargs="+", metavar="HOST", help=f"h1 to h{MAX_HOSTS}")
    verb("purge", "remove the hosts, their data and the built root file system")
    return parser
