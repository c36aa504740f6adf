"""Send any number of deletions through one session, and count their outcomes."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass
from functools import partial

import click

from tinysns.client import Indefinite, SnsError
from tinysns.client.errors import refusal
from tinysns.client.write_queue import WriteQueue
from tinysns.domain.writes import Answer, Deletion, Outcome


@dataclass(slots=True)
class Tally:
    deleted: int = 0
    missing: int = 0
    unknown: int = 0  # in flight, or failed indefinitely
    error: SnsError | None = None  # the first one

    def __str__(self) -> str:
        unknown = f", unknown outcome: {self.unknown}" if self.unknown else ""
        return f"deleted: {self.deleted}, not found: {self.missing}{unknown}"

    def count(self, deletion: Deletion, answer: "asyncio.Future[Answer]") -> None:
        try:
            outcome = answer.result().outcome
            if error := refusal(deletion, outcome):
                raise error
        except SnsError as e:
            self.error = self.error or e
            self.unknown -= e.definite
        else:
            self.unknown -= 1
            self.deleted += outcome is Outcome.DONE
            self.missing += outcome is not Outcome.DONE


async def delete_all(writes: WriteQueue, author: str, positions: AsyncIterator[int]) -> Tally:
    """Delete until the first failure. Raise SnsError, which is Definite only if its counts are complete."""
    tally = Tally()
    try:
        try:
            async for position in positions:
                await writes.room()
                if tally.error:
                    break
                deletion = Deletion(author, position)
                writes.submit(deletion).add_done_callback(partial(tally.count, deletion))
                tally.unknown += 1
        except SnsError as e:
            tally.error = tally.error or e
        await writes.drain()
    except asyncio.CancelledError:  # Ctrl-C: report the progress before the process ends
        click.echo(f"sns: interrupted; {tally}; you can safely run this again", err=True)
        raise
    if (error := tally.error) is None:
        return tally
    if tally.unknown:
        raise Indefinite(f"{error}; {tally}; you can safely run this again")
    if tally.deleted or tally.missing:
        error.args = (f"{error}; {tally}, and the other posts are unchanged",)
    raise error
