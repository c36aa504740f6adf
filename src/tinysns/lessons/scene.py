"""What a lesson can do to its cluster, in which ann posts and bob follows her. It records both for the checker.

Each step waits for the state that the next one needs, so a busy machine changes only how long a lesson takes.
"""

import asyncio
import time
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import AsyncExitStack
from typing import Any, TypeVar

from chaos.checks.delivery import check_delivery
from chaos.records.history import Delivery, ReceiverHistory, Result, Write, WriterHistory, number_of
from tinysns.client import Client, Limits, Session, TimelinePost
from tinysns.client.low_level import writes_of
from tinysns.client.waits import ignore_wait
from tinysns.lessons.lines import Kind, Line
from tinysns.lessons.scene_logs import SceneLogs
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.operators.status import transfer_leadership
from tinysns.runtime.tasks import cancel
from tinysns.wire.v1.master_pb2 import MasterStatus

T = TypeVar("T")

ANN, BOB = "ann", "bob"
LEADER, STANDBYS = "h2", ("h1", "h3")  # before the fault; h2 is first in the succession, so handovers reach it
# These clients leave a master only when its connection ends. Otherwise, a delay would decide where a call goes.
_LIMITS = Limits(deadline_seconds=120.0, try_seconds=120.0, connect_seconds=120.0)
_ANSWER_SECONDS = 1.0  # for a master that has a call, and needs no other host for it


class Scene:
    """`show` gets a line for each step. Clients and calls end with `stack`. Start with `begin`."""

    def __init__(self, cluster: LocalCluster, stack: AsyncExitStack, show: Callable[[Line], object]) -> None:
        self.cluster, self._stack, self._show = cluster, stack, show
        self._writes: list[Write] = []
        self._received: list[Delivery] = []

    async def begin(self) -> None:
        """Let LEADER lead, create the users, and connect ann to it."""
        while (leader := await self.cluster.leader()) != LEADER:
            await transfer_leadership(self.cluster.masters[leader], self.cluster.to_master)
        await self.cluster.ready()
        await self.connect_ann(LEADER)
        await self._ann.login(BOB)
        await self._ann.follow(BOB, ANN)
        to_master, enter = self.cluster.to_master, self._stack.enter_async_context
        channels = {host: await enter(to_master(address)) for host, address in self.cluster.masters.items()}
        self.logs = SceneLogs(channels, (await self.status(LEADER)).last_index)
        await self.logs.wait_until_equal(LEADER, *STANDBYS)
        self.say(f"{LEADER} leads, and {' and '.join(STANDBYS)} are standbys. {BOB} follows {ANN}.")

    def say(self, step: str) -> None:
        self._show(Line(Kind.STEP, step))

    async def draw_logs(self) -> None:
        self._show(Line(Kind.LOGS, "", await self.logs.read([write.text for write in self._writes])))

    async def client(self, host: str) -> Client:
        """Return a new client that uses the router of this host, once the router sends it to this host's master."""
        client = Client(self.cluster.hosts[host].router, limits=_LIMITS, on_wait=ignore_wait)
        await self._stack.enter_async_context(client)

        async def is_connected() -> bool:
            return client.connected[:1] == (client.route.leader,) == (self.cluster.masters[host],)

        await until(is_connected, f"a client is connected to {host}")
        return client

    async def connect_ann(self, host: str) -> None:
        self._ann: Session = (await self.client(host)).session()
        await self._ann.login(ANN)

    async def post(self) -> None:
        """Let ann post, and wait for the acknowledgement."""
        await self.start_post()

    def start_post(self) -> "asyncio.Task[None]":
        """Let ann post. The task ends with the acknowledgement."""
        number = len(self._writes) + 1
        write = Write(f"hello/{number}", number, time.monotonic_ns())  # the checker needs the number after a slash
        self._writes.append(write)
        self.say(f'{ANN} posts "{write.text}".')
        return self.start(self._send(write))

    def start(self, call: Coroutine[Any, Any, T]) -> "asyncio.Task[T]":
        """Run a call beside the next steps, at most until the end of the scene."""
        task = asyncio.create_task(call, name="call in a lesson")
        self._stack.push_async_callback(cancel, task)
        return task

    async def _send(self, write: Write) -> None:
        write.position = await self._ann.post(ANN, write.text)
        write.answered_ns, write.result = time.monotonic_ns(), Result.OK
        host = next(name for name, address in self.cluster.masters.items() if address == writes_of(self._ann).master)
        self.say(f"{host} acknowledges it.")

    def receive(self, how: str, posts: Sequence[TimelinePost]) -> None:
        """Record that bob has received these posts."""
        self._received += (Delivery(time.monotonic_ns(), post.position, post.author, post.text) for post in posts)
        texts = ", ".join(f'"{post.text}"' for post in posts)
        self.say(f"{how}: {texts or 'nothing'}.")

    async def read_all(self) -> None:
        """Let bob read his whole timeline from the new leader."""
        client = await self.client(await self.new_leader())
        self.receive(f"{BOB} reads his timeline", await client.history(BOB))

    async def status(self, host: str, condition: Callable[[MasterStatus], object] = lambda _: True) -> MasterStatus:
        """Return the status of a master, once it meets the condition."""
        found = list[MasterStatus]()

        async def is_met() -> bool:
            if (status := await self.cluster.master_status(host)) is not None and condition(status):
                found.append(status)
            return bool(found)

        await until(is_met, f"{host} reaches the next step of the lesson")
        return found[0]

    async def new_leader(self) -> str:
        """Return the standby that has become the leader."""
        addresses = {self.cluster.masters[standby]: standby for standby in STANDBYS}
        known = await self.status(STANDBYS[0], lambda status: status.leader_address in addresses)
        return addresses[known.leader_address]

    def cut_off_leader(self, *, is_one_way: bool = False) -> None:
        self.cluster.cuts.file([LEADER], is_one_way=is_one_way).touch()

    def kill_leader(self) -> None:
        """Kill all processes of its host, and end the cut."""
        self.cluster.kill_host(LEADER)
        self.cluster.cuts.remove_all()
        self.say(f"{LEADER} is killed.")

    def findings(self) -> Iterator[str]:
        """Compare ann's acknowledgements with bob's posts, as a chaos run does. Yield a sentence for each finding."""
        writer = WriterHistory(ANN, ANN, self._writes, ended=True)
        delivered = check_delivery([writer], [ReceiverHistory(BOB, self._received, ended=True)])
        for kind, findings in delivered.wrong.items():
            for text in dict.fromkeys(finding.text for finding in findings):
                if kind == "lost":
                    yield self._explain_missing(text)
                elif kind == "duplicated":
                    yield f'a duplicated post: {ANN} wrote "{text}" once, and {BOB} received it more than once'
                else:
                    yield f'"{text}" {kind}'

    def _explain_missing(self, text: str) -> str:
        if not self.logs.is_committed(text):
            return f'a lost post: "{text}" was acknowledged, but no log has it'
        if any(number_of(post.text) > number_of(text) for post in self._received):
            return f'a skipped post: "{text}" is committed, but {BOB}\'s timeline left it out'
        return f'a stale read: "{text}" is committed and safe, but {BOB} got an answer from before it'


async def is_answered(call: "asyncio.Task[T]") -> bool:
    """Return whether a call that has reached its master ends soon. It keeps running otherwise."""
    done, _ = await asyncio.wait([call], timeout=_ANSWER_SECONDS)
    return bool(done)
