"""The interface of the shell's screen, and its implementation for pipes and files."""

import sys
from collections import deque
from collections.abc import Coroutine
from typing import BinaryIO, ClassVar, Protocol, TypeVar

from tinysns.cli.lines import Line, lines
from tinysns.cli.shell import course_texts

T = TypeVar("T")


class EndOfInput(Exception):
    """The input has ended: end of file, Ctrl-D or EXIT."""


class Interrupt(Exception):
    """The user pressed Ctrl-C on a terminal."""


class Screen(Protocol):
    """Input and output of the shell."""

    interactive: ClassVar[bool]  # true for a terminal

    async def command(self) -> str:
        """Read a command. Raise EndOfInput, Interrupt, or Definite for an invalid line."""

    async def post(self) -> str:
        """Read a line in timeline mode. Raise EndOfInput, Interrupt, or Definite for an invalid line."""

    async def show(self, text: str) -> None:
        """Print an answer or posts, above the line being typed."""

    async def remark(self, sentence: str) -> None:
        """Print an error or a notice."""

    async def interruptible(self, work: Coroutine[None, None, T]) -> T:
        """Run `work`. Raise Interrupt if the user presses Ctrl-C."""


class Plain:
    """The screen for pipes and files, with the output of the course client. Ctrl-C ends the process."""

    interactive: ClassVar[bool] = False

    def __init__(self, stream: BinaryIO, encoding: str | None) -> None:
        self._batches = lines(stream, encoding)
        self._lines = deque[Line]()

    async def command(self) -> str:
        print(course_texts.PROMPT, end="", flush=True)
        try:
            return await self.post()
        except EndOfInput:
            print(flush=True)  # end the line of the prompt
            raise

    async def post(self) -> str:
        while not self._lines:
            try:
                self._lines.extend(await anext(self._batches))
            except StopAsyncIteration:
                raise EndOfInput from None
        return self._lines.popleft().text()

    async def show(self, text: str) -> None:
        print(text, flush=True)

    async def remark(self, sentence: str) -> None:
        print(sentence, file=sys.stderr, flush=True)

    async def interruptible(self, work: Coroutine[None, None, T]) -> T:
        return await work
