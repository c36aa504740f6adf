"""The screen for terminals: line editing, history, completion, and posts that appear above the line being typed.

Only this module uses prompt_toolkit. It sends no cursor position requests, so that it works in every terminal and in
expect scripts.
"""

import asyncio
import contextlib
import os
import signal
import sys
import termios
from collections import deque
from collections.abc import Coroutine, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import Any, ClassVar, Self, TypeVar

from prompt_toolkit import PromptSession
from prompt_toolkit.application import get_app_or_none, run_in_terminal
from prompt_toolkit.buffer import Buffer
from prompt_toolkit.completion import CompleteEvent, Completer, Completion
from prompt_toolkit.document import Document
from prompt_toolkit.formatted_text import StyleAndTextTuples
from prompt_toolkit.history import FileHistory, History, InMemoryHistory
from prompt_toolkit.input.vt100 import Vt100Input
from prompt_toolkit.key_binding import KeyBindings, KeyPressEvent
from prompt_toolkit.key_binding.bindings.completion import display_completions_like_readline
from prompt_toolkit.output.vt100 import Vt100_Output
from prompt_toolkit.shortcuts import CompleteStyle

from tinysns.cli.shell import course_texts
from tinysns.cli.shell.name_cache import Names
from tinysns.cli.shell.screen import EndOfInput, Interrupt

_POST_PROMPT = "> "
_VERBS = ("EXIT", "FOLLOW", "LIST", "QUIT", "TIMELINE", "UNFOLLOW")
_VERBS_WITH_NAME = ("FOLLOW", "UNFOLLOW")

T = TypeVar("T")


class _Input(Vt100Input):
    """Terminal input that keeps keys typed ahead."""

    def cooked_mode(self) -> contextlib.AbstractContextManager[None]:
        """Stay in raw mode while printing above the line, so that the terminal does not echo keys."""
        return contextlib.nullcontext()


class Terminal:
    """A `Screen` for terminals. Keys typed between two prompts are buffered without echo."""

    interactive: ClassVar[bool] = True

    def __init__(self, names: Names) -> None:
        self._input = _Input(sys.stdin)
        output = Vt100_Output.from_pty(sys.stdout, term=os.environ.get("TERM"))
        output.enable_cpr = False
        self._names = names
        prompt = partial(
            PromptSession[str],
            input=self._input,
            output=output,
            interrupt_exception=Interrupt,
            eof_exception=EndOfInput,
        )
        self._posts = prompt(_styled(_POST_PROMPT), history=_history("posts"))
        self._commands = prompt(
            _styled(course_texts.PROMPT),
            history=_history("commands"),
            completer=_Completer(names),
            complete_while_typing=False,
            complete_style=CompleteStyle.READLINE_LIKE,
            key_bindings=_completion_keys(),
        )
        self._commands.default_buffer.on_text_changed += self._fetch_names
        self._pasted = deque[str]()
        self._working: asyncio.Task[Any] | None = None  # Ctrl-C cancels this while no line is being edited
        self._interrupted = False  # Ctrl-C arrived between two prompts, with no task to cancel

    @contextlib.contextmanager
    def opened(self) -> Iterator[Self]:
        """Take over the terminal and Ctrl-C during the block."""
        with self._input.raw_mode():
            modes = termios.tcgetattr(sys.stdin)
            modes[3] |= termios.ISIG  # lflag; while no line is being edited, ^C is a signal, not a key
            termios.tcsetattr(sys.stdin, termios.TCSANOW, modes)
            loop = asyncio.get_running_loop()
            loop.add_signal_handler(signal.SIGINT, self._interrupt)
            try:
                yield self
            finally:
                loop.remove_signal_handler(signal.SIGINT)

    async def command(self) -> str:
        while True:
            self._names.refresh()
            self._interrupted = False  # ignore a Ctrl-C for a command that has finished
            try:
                return await self._line(self._commands)
            except Interrupt:
                if not self._commands.default_buffer.text:  # otherwise, drop only the typed line, as shells do
                    raise

    async def post(self) -> str:
        return await self._line(self._posts)

    async def show(self, text: str) -> None:
        await run_in_terminal(lambda: print(text, flush=True))

    async def remark(self, sentence: str) -> None:
        await self.show(sentence)

    async def interruptible(self, work: Coroutine[None, None, T]) -> T:
        task = asyncio.create_task(work)
        self._working = task
        try:
            await asyncio.wait((task,))
        finally:
            self._working = None
            if not task.done():
                task.cancel()
                await asyncio.gather(task, return_exceptions=True)
        if task.cancelled():
            raise Interrupt
        return task.result()

    async def _line(self, session: PromptSession[str]) -> str:
        """Return the next line. Pasted text can contain several."""
        if self._interrupted:
            self._interrupted = False
            raise Interrupt
        if not self._pasted:
            text = await session.prompt_async(handle_sigint=False)
            self._pasted.extend(text.split("\n"))
        return self._pasted.popleft()

    def _fetch_names(self, line: Buffer) -> None:
        """Fetch names while the user types one, because Tab cannot wait for them."""
        verb, name = _words(line.document)
        if verb in _VERBS_WITH_NAME and name is not None:
            self._names.refresh(name)

    def _interrupt(self) -> None:
        """Handle SIGINT. A line that was just accepted stays accepted."""
        app = get_app_or_none()
        if self._working:
            self._working.cancel()
        elif app and app.is_running and not app.is_done:
            app.exit(exception=Interrupt())
        else:
            self._interrupted = True


def _styled(prompt: str) -> StyleAndTextTuples:
    """Give the prompt a colour. Otherwise its trailing space becomes a cursor move, which expect scripts miss."""
    return [("fg:ansidefault", prompt)]


def _completion_keys() -> KeyBindings:
    """Bind Tab as in readline. Add a space after a command that needs a name."""
    keys = KeyBindings()

    @keys.add("tab")
    def complete(event: KeyPressEvent) -> None:
        display_completions_like_readline(event)
        if event.current_buffer.text in _VERBS_WITH_NAME:
            event.current_buffer.insert_text(" ")

    return keys


class _Completer(Completer):
    def __init__(self, names: Names) -> None:
        self._names = names

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterable[Completion]:
        verb, name = _words(document)
        begun = verb if name is None else name
        for candidate in _VERBS if name is None else self._names.after(verb, name):
            if candidate.startswith(begun):
                yield Completion(candidate, start_position=-len(begun))


def _words(document: Document) -> tuple[str, str | None]:
    """Return the command before the cursor, in upper case, and the name after it; None if no space follows yet."""
    verb, space, name = document.text_before_cursor.lstrip().partition(" ")
    return verb.upper(), name.lstrip() if space else None


class _FileHistory(FileHistory):
    """A history that ignores errors of its file."""

    def load_history_strings(self) -> Iterable[str]:
        with contextlib.suppress(OSError):
            return super().load_history_strings()
        return ()

    def store_string(self, string: str) -> None:
        with contextlib.suppress(OSError):
            super().store_string(string)


def _history(kind: str) -> History:
    """Return the history of typed lines, stored in $XDG_STATE_HOME/tinysns."""
    state = os.environ.get("XDG_STATE_HOME", "")
    try:
        folder = (Path(state) if os.path.isabs(state) else Path.home() / ".local" / "state") / "tinysns"
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        (folder / f"{kind}.history").touch(mode=0o600)
    except (OSError, RuntimeError):  # no writable home folder
        return InMemoryHistory()
    return _FileHistory(folder / f"{kind}.history")
