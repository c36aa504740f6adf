"""`sns post USER -`: post the lines of standard input, with several batches in flight.

Input is read only while the window has room, so a slow service blocks the pipe. After a failure, the error names the
line to continue with, or the lines whose outcome is unknown.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator
from itertools import islice

import click

from tinysns.cli.lines import Line
from tinysns.client import Client, Definite, Indefinite, SnsError, Unreachable
from tinysns.client.post_pipeline import PostPipeline, packed
from tinysns.domain.writes import SESSION_WINDOW


async def post_lines(client: Client, user: str, lines: AsyncIterator[list[Line]]) -> int:
    """Post all lines that are not blank in order, and return how many. Raise SnsError."""
    pipeline, sent = PostPipeline(client.session(), user), _Sent()
    try:
        async for some in lines:
            texts, problem = _texts(some)
            numbers = iter(texts)
            for batch in packed(texts.values()):
                sent.add(tuple(islice(numbers, len(batch))))
                await pipeline.add(batch)
            if problem:
                await pipeline.finish()
                problem.posted = pipeline.posted
                raise problem
        return await pipeline.finish()
    except SnsError as e:
        kind = Unreachable if isinstance(e, Unreachable) else Definite if e.definite else Indefinite
        raise kind(f"{e}; {sent.progress(e.posted, e.definite)}") from None
    except asyncio.CancelledError:  # Ctrl-C: report the progress before the process ends
        click.echo(f"sns: interrupted; {sent.progress(pipeline.posted, pipeline.posted == sent.posts)}", err=True)
        raise


class _Sent:
    """The line numbers of recent batches: those in flight, one that waits for room, and the last acknowledged one."""

    def __init__(self) -> None:
        self.posts = 0
        self._batches: deque[tuple[int, ...]] = deque(maxlen=SESSION_WINDOW + 2)

    def add(self, numbers: tuple[int, ...]) -> None:
        self.posts += len(numbers)
        self._batches.append(numbers)

    def progress(self, posted: int, definite: bool) -> str:
        """Describe the progress after `posted` posts took effect. `definite`: the others certainly did not."""
        numbers = [number for batch in self._batches for number in batch]
        before = len(numbers) - (self.posts - posted)  # how many of `numbers` took effect
        if posted == 0:
            done, begin = "nothing was posted", numbers[0] if numbers else 1
        else:
            done = f"posted: {posted}, up to line {numbers[before - 1]}"
            begin = numbers[before] if posted < self.posts else numbers[-1] + 1
        if definite:
            return f"{done}; continue with line {begin}"
        return f"{done}; lines {begin} to {numbers[-1]} may have been posted: check a timeline before you continue"


def _texts(lines: list[Line]) -> tuple[dict[int, str], SnsError | None]:
    """Return the texts by line number up to the first invalid line, and the error for that line."""
    texts = dict[int, str]()
    for line in lines:
        try:
            if (text := line.text()).strip():
                texts[line.number] = text
        except SnsError as e:
            return texts, e
    return texts, None
