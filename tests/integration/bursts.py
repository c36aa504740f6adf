"""Concurrent writes of one author, which test_every_way_to_read.py compares with its model.

A burst has four callers. Each has its own client, and does not wait for an answer before its next call:

- `steady` makes writes of all kinds. Each gets a true answer, and they take effect in the order of the calls.
- `rival` deletes some of the same posts. Only one deletion of a post returns True.
- `hasty` has a deadline as long as a few writes take on this machine.
- `closing` closes its client before it has all answers.

The last two make only calls that another client can repeat after Indefinite. So the effect of each call is known in the
end: none after Definite, and otherwise exactly one.
"""

import asyncio
import itertools
import time
from collections.abc import Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from random import Random

from tests.integration.subscribers import Model, Post, plain
from tinysns.client import Client, Definite, Indefinite, Limits, Refusal, SnsError, User
from tinysns.local.local_cluster import HOWEVER_SLOW

TARGETS = 20  # posts that a burst may delete
MAX_POSTS = 12  # that a burst adds
RIVAL_LEAD_CALLS = 3  # with this head start, both callers win some races
CASES = {
    "a deletion is unanswered at a fault",
    "steady wins a race",
    "rival wins a race",
    "follow: Refusal",
    "unfollow: Refusal",
    *map(": ".join, itertools.product(("hasty", "closing", "keyed post", "delete_post"), ("Definite", "Indefinite"))),
}


@dataclass
class Call:
    caller: str
    kind: str  # "keyed post", or a method of User
    argument: str | int
    result: object = None  # the answer or the error; None until then

    async def make(self, user: User) -> None:
        try:
            if self.kind == "keyed post":
                self.result = await user.post(self.argument, key=f"key of {self.argument}")
            else:
                self.result = await getattr(user, self.kind)(self.argument)
        except SnsError as e:
            self.result = e

    @property
    def is_post(self) -> bool:
        return self.kind in ("post", "keyed post")


class Burst:
    """`targets`: the positions of the author's newest posts. `other`: the user that the author follows or unfollows."""

    def __init__(self, model: Model, random: Random, author: User, other: str, targets: list[int]) -> None:
        self._model, self._author, self._targets = model, author, targets
        self._deadline_writes = random.choice((2, 4, 8))
        texts = (f"{len(model.posts)}.{n}\n" for n in range(MAX_POSTS))
        self._calls = [
            *(Call("steady", kind, next(texts)) for kind in ("post", "keyed post") * 3),
            *(Call("steady", kind, other) for kind in ("follow", "unfollow") * 2),
            *(Call("steady", "delete_post", target) for target in targets[:8] + targets[:2]),
            *(Call("rival", "delete_post", target) for target in targets[4:8]),
            *(Call("hasty", "delete_post", target) for target in targets[8:12]),
            *(Call("closing", "delete_post", target) for target in targets[12:]),
            *(Call(caller, "keyed post", next(texts)) for caller in ("hasty", "closing") * 3),
        ]
        random.shuffle(self._calls)

    async def run(self, new_client: Callable[[Limits], Client], inject_fault: Callable[[], None]) -> None:
        """Make the calls, inject the fault at the first answer of `steady`, check all answers, and update the model."""
        name = self._author.name
        async with AsyncExitStack() as stack:
            rival = await stack.enter_async_context(new_client(HOWEVER_SLOW))
            closing = await stack.enter_async_context(new_client(HOWEVER_SLOW))
            began = time.monotonic()
            await asyncio.gather(rival.user(name).login(), closing.user(name).login())
            short = replace(HOWEVER_SLOW, deadline_seconds=self._deadline_writes * (time.monotonic() - began))
            hasty = await stack.enter_async_context(new_client(short))
            async with asyncio.TaskGroup() as tasks:

                def start(caller: str, user: User) -> list[asyncio.Task[None]]:
                    return [tasks.create_task(call.make(user)) for call in self._calls_of(caller)]

                steady = start("steady", _with_window(self._author, 8))
                for call in self._calls_of("rival"):
                    tasks.create_task(self._race(call, rival.user(name), steady))
                start("hasty", _with_window(hasty.user(name), 2))
                tasks.create_task(self._close_early(closing, start("closing", _with_window(closing.user(name), 2))))
                for index, task in enumerate(steady):
                    tasks.create_task(self._check_earlier_calls(index, task))
                await asyncio.wait(steady, return_when=asyncio.FIRST_COMPLETED)
                inject_fault()
                if any(call.kind == "delete_post" and call.result is None for call in self._calls_of("steady")):
                    self._model.cases["a deletion is unanswered at a fault"] += 1
        self._check_errors()
        self._check_order()
        self._check_follows()
        self._check_deletions()
        await self._repeat_calls()
        await self._check_effects()

    def _calls_of(self, caller: str) -> list[Call]:
        return [call for call in self._calls if call.caller == caller]

    async def _race(self, call: Call, user: User, steady: list[asyncio.Task[None]]) -> None:
        """Delete the post shortly before it is the turn of the same call of `steady`."""
        index = [other.argument for other in self._calls_of("steady")].index(call.argument)
        await asyncio.gather(*steady[: max(0, index - RIVAL_LEAD_CALLS)])
        await call.make(user)

    async def _close_early(self, client: Client, answers: list[asyncio.Task[None]]) -> None:
        """Close the client at the first answer to a deletion, when further calls are most likely in flight."""
        calls = zip(self._calls_of("closing"), answers, strict=True)
        await asyncio.wait([answer for call, answer in calls if not call.is_post], return_when=asyncio.FIRST_COMPLETED)
        await client.close()

    async def _stored_posts(self) -> list[Post]:
        return plain((await self._author.author_page(self._targets[0] - 1, limit=1000, forwards=True)).posts)

    async def _check_earlier_calls(self, index: int, answer: asyncio.Task[None]) -> None:
        """Once a call of `steady` is answered, a read shows the effects of all its earlier calls."""
        await answer
        calls, stored = self._calls_of("steady"), await self._stored_posts()
        for earlier in calls[:index]:
            if earlier.kind not in ("follow", "unfollow"):
                assert _has_effect(earlier, stored), f"{calls[index]} has overtaken {earlier}"

    def _check_errors(self) -> None:
        for call in self._calls:
            if isinstance(call.result, Refusal):
                assert call.kind in ("follow", "unfollow"), call
                self._model.cases[f"{call.kind}: Refusal"] += 1
            elif isinstance(call.result, SnsError):
                assert call.caller in ("hasty", "closing"), call
                error = "Definite" if call.result.definite else "Indefinite"
                self._model.cases.update((f"{call.caller}: {error}", f"{call.kind}: {error}"))

    def _check_order(self) -> None:
        for caller in ("steady", "hasty", "closing"):
            posts = [call for call in self._calls_of(caller) if call.is_post and isinstance(call.result, int)]
            for earlier, later in itertools.pairwise(posts):
                assert earlier.result < later.result, f"{later} has overtaken {earlier}"

    def _check_follows(self) -> None:
        for call in self._calls:
            if call.kind in ("follow", "unfollow"):
                pair = (self._author.name, call.argument)
                changes_nothing = (pair in self._model.follows) == (call.kind == "follow")
                assert isinstance(call.result, Refusal) == changes_nothing, call
                if not changes_nothing:
                    self._model.follows ^= {pair}

    def _check_deletions(self) -> None:
        for target in self._targets:
            calls = [call for call in self._calls if call.argument == target and isinstance(call.result, bool)]
            if len({call.caller for call in calls}) > 1:
                winners = [call.caller for call in calls if call.result]
                assert len(winners) == 1, f"a race needs one winner: {calls}"
                self._model.cases[f"{winners[0]} wins a race"] += 1
            else:
                for call in calls:
                    assert call.result == (call is calls[0]), f"exactly the first deletion finds the post: {calls}"

    async def _repeat_calls(self) -> None:
        """Repeat the calls with an unknown outcome, and the keyed posts that were answered."""
        for call in self._calls:
            first = call.result
            if isinstance(first, Indefinite):
                await call.make(self._author)
                assert not isinstance(call.result, SnsError), call
            elif call.kind == "keyed post" and isinstance(first, int):
                await call.make(self._author)
                assert call.result == first, call

    async def _check_effects(self) -> None:
        """Update the model, so that later reads also find an effect that comes late after Definite."""
        model, name, stored = self._model, self._author.name, await self._stored_posts()
        for call in self._calls_of("hasty") + self._calls_of("closing"):
            if isinstance(call.result, Definite):
                assert not _has_effect(call, stored), f"{call} had an effect"
        answered = [call for call in self._calls if not isinstance(call.result, Definite)]
        model.deleted |= {call.argument for call in answered if call.kind == "delete_post"}
        for position, text in sorted((call.result, call.argument) for call in answered if call.is_post):
            model.post(position, name, [text])
        assert stored == [post for post in model.by(name) if post.position >= self._targets[0]]


def _with_window(user: User, writes: int) -> User:
    """Limit the writes in flight. Otherwise, one message carries all calls, and one answers them before any fault."""
    user._writes._window = writes
    return user


def _has_effect(call: Call, stored: list[Post]) -> bool:
    if call.is_post:
        return any(post.text == call.argument for post in stored)
    return all(post.position != call.argument for post in stored)
