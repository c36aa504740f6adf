"""Members with a small state machine (a list of commands, each once), in this process or in processes of their own."""

import contextlib
import json
import os
import select
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar

import raftnode

from tests.waiting import wait_until
from tinysns.local.ports import free_ports
from tinysns.wire.v1 import log_pb2

ROOT = Path(__file__).parents[2]
PATIENCE_SECONDS = 60.0
T = TypeVar("T")


def free_addresses(count: int) -> dict[int, str]:
    """`count` members on free ports of this host."""
    return {node: f"127.0.0.1:{port}" for node, port in enumerate(free_ports(count), 1)}


def credentials(authority: str, node: int, peers: Mapping[int, str]) -> tuple[str, str, str, dict[int, str]]:
    """Of the member on host `h<node>`, from a folder in which `certificates.make` has put them."""
    own = f"{authority}/h{node}.master.pem"
    return f"{authority}/ca.pem", own, own, {peer: f"h{peer}.master.tinysns" for peer in peers}


class Member:
    """A node and what it has told so far."""

    def __init__(
        self,
        folder: Path,
        node: int,
        peers: Mapping[int, str],
        incarnation: int = 1,
        applied: int = 0,
        authority: str | None = None,
        **more: Any,
    ) -> None:
        """`authority`: folder of the certificates; none: without TLS."""
        self.id = node
        if authority is not None:
            more["tls"] = credentials(authority, node, peers)
        self.node = raftnode.Node(
            str(folder / str(node)), node, peers[node], peers, "cluster", incarnation, applied, 0, **more
        )
        self.applied = applied
        self.commands: list[bytes] = []
        self.view = (raftnode.FOLLOWER, 0, 0)
        self.reads: dict[int, int] = {}
        self.events: list[raftnode.Event] = []
        self.batches: list[raftnode.Committed] = []

    @property
    def leads(self) -> bool:
        return self.view[0] == raftnode.LEADER

    def pump(self) -> None:
        """Takes and applies what is there."""
        for event in self.node.poll():
            self.events.append(event)
            match event:
                case raftnode.View():
                    self.view = (event.role, event.leader, event.term)
                case raftnode.Reads():
                    self.reads |= dict.fromkeys(event.tickets, event.index)
        while (committed := self.node.committed(4 << 20)) is not None:
            self.batches.append(committed)
            self.node.applied(committed.index)
            for index, data in committed.entries:
                assert self.applied < index <= committed.index
                self.applied = index
                for item in log_pb2.Entry.FromString(data).items:
                    if item.command not in self.commands:  # one may come again, when leadership has moved meanwhile
                        self.commands.append(item.command)
            self.applied = committed.index

    def of(self, kind: type[T]) -> list[T]:
        """All events of a kind."""
        return [event for event in self.events if isinstance(event, kind)]

    def read(self) -> int:
        """What a linearizable read must see at least: a position."""
        ticket = self.node.read_index()
        until(lambda: ticket in self.reads and self.applied >= self.reads[ticket], [self])
        return self.reads[ticket]


def until(done: Callable[[], object], members: Sequence[Member], seconds: float = PATIENCE_SECONDS) -> None:
    """Takes what the members tell until something holds."""
    deadline = time.monotonic() + seconds
    while not done():
        assert time.monotonic() < deadline, [(m.id, m.view, m.applied, len(m.commands)) for m in members]
        readable, _, _ = select.select([member.node.fileno() for member in members], [], [], 0.05)
        for member in members:
            if member.node.fileno() in readable:
                member.pump()


def leader(members: Sequence[Member]) -> Member:
    """Waits until all agree who leads."""

    def agreed() -> bool:
        views = {member.view[1:] for member in members}
        return len(views) == 1 and any(member.leads for member in members)

    until(agreed, members)
    return next(member for member in members if member.leads)


@contextlib.contextmanager
def running(*members: Member) -> Iterator[list[Member]]:
    """Stops them in the end."""
    try:
        yield list(members)
    finally:
        for member in members:
            member.node.stop()


class Process:
    """A member in a process of its own, which answers one line of JSON for each that it gets."""

    def __init__(self, folder: Path, node: int, peers: Mapping[int, str], incarnation: int = 1, **more: Any) -> None:
        self.id = node
        settings = {"folder": str(folder), "node": node, "peers": peers, "incarnation": incarnation, "more": more}
        command = (sys.executable, "-m", "tests.native.nodes", json.dumps(settings))
        self._process = subprocess.Popen(command, cwd=ROOT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def tell(self, **question: Any) -> None:
        """Asks without waiting for the answer; `answer` must follow."""
        assert self._process.stdin is not None
        self._process.stdin.write(json.dumps(question) + "\n")
        self._process.stdin.flush()

    def answer(self) -> dict[str, Any]:
        assert self._process.stdout is not None
        line = self._process.stdout.readline()
        assert line, f"member {self.id} ended with {self._process.wait()}"
        answer: dict[str, Any] = json.loads(line)
        return answer

    def ask(self, **question: Any) -> dict[str, Any]:
        self.tell(**question)
        return self.answer()

    def signal(self, number: signal.Signals) -> None:
        self._process.send_signal(number)

    def ended(self) -> int:
        """The exit status, or the signal as a negative number, once it has ended."""
        return self._process.wait(PATIENCE_SECONDS)

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()
        for stream in (self._process.stdin, self._process.stdout):
            if stream is not None:
                with contextlib.suppress(BrokenPipeError):
                    stream.close()


def leading(processes: Sequence[Process]) -> Process:
    """Waits until all agree who leads."""

    def agreed() -> Process | None:
        answers = {process.id: process.ask() for process in processes}
        views = {(answer["leader"], answer["term"]) for answer in answers.values()}
        (leader_id, _), *others = views
        leads = leader_id in answers and answers[leader_id]["role"] == raftnode.LEADER
        return next((p for p in processes if p.id == leader_id), None) if leads and not others else None

    return wait_until(agreed, "one leader, known to all")


def _serve(settings: dict[str, Any]) -> None:
    peers = {int(node): address for node, address in settings["peers"].items()}
    member = Member(Path(settings["folder"]), settings["node"], peers, settings["incarnation"], **settings["more"])
    watched = select.epoll()
    watched.register(sys.stdin, select.EPOLLIN)
    watched.register(member.node.fileno(), select.EPOLLIN)
    while True:
        for number, _ in watched.poll():
            if number == member.node.fileno():
                member.pump()
                continue
            line = os.read(sys.stdin.fileno(), 1 << 20)
            if not line:
                return
            for question in map(json.loads, line.splitlines()):
                if seconds := question.get("stand_still"):
                    time.sleep(seconds)  # as in a database that hangs
                busy_until = time.monotonic() + question.get("compute", 0)
                while time.monotonic() < busy_until:  # as in a long collection of garbage
                    pass
                if commands := question.get("propose"):
                    member.node.propose([command.encode() for command in commands])
                if keep := question.get("compact"):
                    member.node.compact(member.applied, keep)
                role, leader_id, term = member.view
                answer: dict[str, Any] = {"role": role, "leader": leader_id, "term": term, "applied": member.applied}
                status = member.node.status()
                answer |= {"first": status.first, "pending": status.pending, "log_bytes": status.log_bytes}
                if question.get("commands"):
                    answer["commands"] = [command.decode() for command in member.commands]
                print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    _serve(json.loads(sys.argv[1]))
