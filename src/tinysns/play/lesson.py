"""A lesson on the page. It runs in a process of its own, whose start and end would otherwise hold the page up."""

import os
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field

import msgspec

from tinysns.lessons.catalog import LESSONS
from tinysns.lessons.lines import Kind, Line
from tinysns.runtime.tasks import readable

QUESTIONS = {name: (lesson.question, lesson.rule) for name, lesson in LESSONS.items()}
"""The question and the rule of each lesson, by its name."""


@dataclass(slots=True)
class ShownLesson:
    """The lines of a lesson so far."""

    name: str
    lines: list[Line] = field(default_factory=list)
    is_running: bool = True

    async def run(self, on_change: Callable[[], None]) -> None:
        """Run the lesson. If this is cancelled, its keeper removes its cluster (local/keeper.py)."""
        try:
            await self._read(on_change)
            problem = "its process has ended"
        except OSError as e:
            problem = e.strerror or str(e)
        if not self.lines or self.lines[-1].kind not in (Kind.WHY, Kind.FAILED):
            self.lines.append(Line(Kind.FAILED, f"the lesson cannot go on: {problem}; try `sns lesson {self.name}`"))
        self.is_running = False
        on_change()

    async def _read(self, on_change: Callable[[], None]) -> None:
        with _start(self.name) as process:
            assert process.stdout is not None
            descriptor, rest = process.stdout.fileno(), b""
            try:
                while True:
                    await readable(descriptor)
                    if not (data := os.read(descriptor, 1 << 16)):
                        return
                    *lines, rest = (rest + data).split(b"\n")
                    self.lines += (msgspec.json.decode(line, type=Line) for line in lines)
                    on_change()
            finally:
                process.kill()


def _start(name: str) -> "subprocess.Popen[bytes]":
    command = (sys.executable, "-P", "-m", "tinysns.lessons", name)
    return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True)
