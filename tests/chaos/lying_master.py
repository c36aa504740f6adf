"""A master with five planted bugs, to test the checker; for tests only: no release holds this file.

Who meets which bug is in their names, which a chaos run gives to its clients, so that one service has them all:

    -w1  one of their posts is left out where open timelines are served
    -w2  one of their posts is acknowledged before anybody else has it, and its leader dies: nothing is left of it
    -w3  one of their posts is sent again under another name, so that the retry is not known for one
    -m1  is told by each master what they followed when they asked there the last time
    -m2  every second of their follows is acknowledged, and then forgotten
"""

import asyncio
import random
import sys

from tinysns.domain.positions import entry_of, position_at
from tinysns.domain.writes import Answer, Command, Login, Outcome, Post
from tinysns.master.__main__ import main
from tinysns.replication.replica import Replica
from tinysns.service.batches import Batch
from tinysns.service.fanout import Subscription
from tinysns.service.v1 import Context, SnsService
from tinysns.storage.ledger import Changes, Ledger
from tinysns.wire.v1 import sns_pb2

UNLUCKY = 300
"""The number of the post that meets the bug of its author. Before it, all timelines have long been open."""

_offer, _submit, _list, _follow = Subscription.offer, Replica.submit, SnsService.list, Ledger._follow
_listed: dict[str, bytes] = {}


def offer(self: Subscription, batch: Batch) -> None:
    if not any(_meets("-w1", post.author, post.text) for post in batch.posts):
        _offer(self, batch)


def submit(self: Replica, command: Command) -> "asyncio.Future[Answer]":
    write = command.write
    if isinstance(write, Post) and _meets("-w2", write.author, write.texts[0]):
        _submit(self, command._replace(write=Login(write.author)))  # else all behind it would wait for its number
        answer: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
        answer.set_result(Answer(Outcome.DONE, position_at(self.applied_index + 1, 0)))
        return answer
    if isinstance(write, Post) and _meets("-w3", write.author, write.texts[0]):
        _submit(self, command._replace(session=random.getrandbits(63) | 1, number=1))
    return _submit(self, command)


async def list_as_before(self: SnsService, raw: bytes, context: Context) -> bytes:
    user, reply = sns_pb2.ListRequest.FromString(raw).user, await _list(self, raw, context)
    if not user.endswith("-m1"):
        return reply
    before, _listed[user] = _listed.get(user, reply), reply
    return before


def follow(self: Ledger, user: str, target: str, position: int, changes: Changes) -> Outcome:
    if user.endswith("-m2") and entry_of(position) % 2 == 0 and (user, target) not in self.follows:
        return Outcome.DONE
    return _follow(self, user, target, position, changes)


def _meets(whose: str, author: str, text: str) -> bool:
    return author.endswith(whose) and text.endswith(f"/{UNLUCKY}")


if __name__ == "__main__":
    Subscription.offer, Replica.submit, SnsService.list, Ledger._follow = offer, submit, list_as_before, follow
    sys.exit(main(sys.argv[1:]))
