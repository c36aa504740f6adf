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
from tinysns.client import Client, SnsError
from tinysns.client.low_level import writes_of
from tinysns.client.pipeline import PostPipeline


async def post_lines(client: Client, user: str, lines: AsyncIterator[list[Line]]) -> int:
    """Post all lines that are not blank in order, and return how many. Raise SnsError."""
    pipeline, sent = PostPipeline(writes_of(client.session()), user), _Sent()
    try:
        async for some in lines:
            texts, problem = _texts(some)
            numbers = iter(texts)
            for batch in pipeline.packed(texts.values()):
                sent.settle(pipeline.posted)
                sent.in_flight.extend(islice(numbers, len(batch)))
                await pipeline.add(batch)
            if problem:
                await pipeline.finish()
                raise problem
        return await pipeline.finish()
    except SnsError as e:
        sent.settle(pipeline.posted)
        e.args = (f"{e}; {sent.progress(e.definite)}",)
        raise
    except asyncio.CancelledError:  # Ctrl-C: report the progress before the process ends
        sent.settle(pipeline.posted)
        click.echo(f"sns: interrupted; {sent.progress(not sent.in_flight)}", err=True)
        raise


class _Sent:
    """The line numbers of the last acknowledged post, and of all later ones. The window limits how many these are."""

    def __init__(self) -> None:
        self.in_flight = deque[int]()
        self._posted = self._last_posted_line = 0

    def settle(self, posted: int) -> None:
        """Record that the first `posted` posts took effect."""
        for _ in range(posted - self._posted):
            self._last_posted_line = self.in_flight.popleft()
        self._posted = posted

    def progress(self, definite: bool) -> str:
        """Describe the progress. `definite`: the posts in flight certainly had no effect."""
        done = f"posted: {self._posted}, up to line {self._last_posted_line}" if self._posted else "nothing was posted"
        begin = self.in_flight[0] if self.in_flight else self._last_posted_line + 1
        if definite or not self.in_flight:
            return f"{done}; continue with line {begin}"
        unknown = f"lines {begin} to {self.in_flight[-1]} may have been posted"
        return f"{done}; {unknown}: check a timeline before you continue"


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
