"""The command loop. It prints the answers of the course client, and explanations on standard error."""

import asyncio
import contextlib
import sys
from collections.abc import Coroutine

from tinysns.cli import following, paging, running
from tinysns.cli.client_config import Endpoints
from tinysns.cli.shell import course_texts
from tinysns.cli.shell.name_cache import Names
from tinysns.cli.shell.screen import EndOfInput, Interrupt, Plain, Screen
from tinysns.cli.shell.timeline_mode import TimelineMode
from tinysns.client import Client, Definite, Indefinite, Refusal, SnsError, Unreachable, Wait
from tinysns.domain.writes import Outcome

HELP = "commands: LIST, FOLLOW <username>, UNFOLLOW <username>, TIMELINE, EXIT (or QUIT)"


async def run_shell(endpoints: Endpoints, user: str, encoding: str | None) -> int:
    """Run the shell and return its exit status. `encoding`: of a pipe or file. Raise SnsError if the login fails."""
    notices = asyncio.Queue[str]()

    def on_wait(wait: Wait) -> None:
        if not wait.over:
            notices.put_nowait(f"(no answer for {wait.seconds:.0f} s: {wait.what} waits; nothing is lost)")

    async with running.client_of(endpoints, user, on_wait) as client:
        names = Names(client, user)
        with _screen(names, encoding) as screen:
            printer = asyncio.create_task(_print_notices(notices, screen), name="notices")
            try:
                return await Shell(client, user, screen, names).run()
            finally:
                printer.cancel()
                await asyncio.gather(printer, names.close(), return_exceptions=True)


def _screen(names: Names, encoding: str | None) -> contextlib.AbstractContextManager[Screen]:
    if sys.stdin.isatty() and sys.stdout.isatty() and sys.platform != "win32":  # Windows has no termios
        from tinysns.cli.shell.terminal import Terminal  # prompt_toolkit is not for pipes

        return Terminal(names).opened()
    return contextlib.nullcontext(Plain(sys.stdin.buffer, encoding))


async def _print_notices(notices: asyncio.Queue[str], screen: Screen) -> None:
    while True:
        await screen.remark(await notices.get())


class Shell:
    """The shell of one user."""

    def __init__(self, client: Client, user: str, screen: Screen, names: Names) -> None:
        self._client, self._user, self._screen, self._names = client, user, screen, names
        self._session = client.session()
        self._worst = 0

    async def run(self) -> int:
        """Run commands until the input ends, and return the exit status. Raise SnsError if the login fails.

        For scripts, the status is the highest of all commands. On a terminal, it is 0 or EXIT_INTERRUPTED.
        """
        answer = await self._session.login(self._user)
        await self._screen.show(course_texts.welcome(self._user, answer.outcome))
        await self._screen.show(course_texts.TITLE)
        try:
            while True:
                await self._next_command()
        except EndOfInput:
            return 0 if self._screen.interactive else self._worst
        except Interrupt:
            return running.EXIT_INTERRUPTED

    async def _next_command(self) -> None:
        try:
            line = await self._screen.command()
        except Definite as e:  # not text
            await self._screen.show(course_texts.INVALID_COMMAND)
            await self._failed(e)
            return
        try:
            await self._execute(line)
        except SnsError as e:
            await self._screen.show(_course_text(e))
            await self._failed(e)

    async def _execute(self, line: str) -> None:
        verb, space, argument = line.lstrip().partition(" ")
        match verb.rstrip().upper(), argument.strip():
            case "", "":
                pass
            case (("EXIT" | "QUIT"), ""):
                raise EndOfInput
            case (("HELP" | "?"), ""):
                await self._screen.show(HELP)
            case "LIST", "":
                await self._wait_for(self._list())
            case "TIMELINE", "":
                await self._timeline()
            case (("FOLLOW" | "UNFOLLOW"), ""):
                await self._invalid_command(course_texts.NO_ARGUMENT if space else course_texts.NO_SUCH_COMMAND)
            case "FOLLOW", target:
                await self._wait_for(self._change(following.change(self._session, "follow", self._user, target)))
            case "UNFOLLOW", target:
                await self._wait_for(self._change(following.change(self._session, "unfollow", self._user, target)))
            case _, "":
                await self._invalid_command(course_texts.NO_SUCH_COMMAND)
            case _:
                await self._invalid_command(course_texts.INVALID_COMMAND)

    async def _list(self) -> None:
        listing = await paging.listing(self._client, self._user)
        self._names.learn(listing)
        await self._screen.show(f"{course_texts.COMPLETED}\n{course_texts.listing(listing)}")

    async def _change(self, write: Coroutine[None, None, object]) -> None:
        try:
            await write
        except asyncio.CancelledError:
            await self._screen.remark("sns: interrupted; the command may still take effect")
            raise
        self._names.expire()
        await self._screen.show(course_texts.COMPLETED)

    async def _timeline(self) -> None:
        await self._screen.show(f"{course_texts.COMPLETED}\n{course_texts.IN_THE_TIMELINE}")
        mode = TimelineMode(self._client, self._session, self._user, self._screen)
        try:
            with contextlib.suppress(Interrupt):  # back to the commands
                await mode.run()
        finally:
            self._worst = max(self._worst, mode.status)

    async def _wait_for(self, work: Coroutine[None, None, None]) -> None:
        with contextlib.suppress(Interrupt):  # Ctrl-C ends only this command
            await self._screen.interruptible(work)

    async def _invalid_command(self, answer: str) -> None:
        self._worst = max(self._worst, running.EXIT_REFUSED)
        await self._screen.show(answer)
        await self._screen.remark(f"sns: {HELP}")

    async def _failed(self, error: SnsError) -> None:
        self._worst = max(self._worst, running.status_of(error))
        await self._screen.remark(f"sns: {error}")


def _course_text(error: SnsError) -> str:
    match error:
        case Refusal(outcome=Outcome.ALREADY_FOLLOWING):
            return course_texts.ALREADY_EXISTS
        case Unreachable() | Indefinite():
            return course_texts.UNKNOWN_REASON
        case _:
            return course_texts.INVALID_USERNAME
