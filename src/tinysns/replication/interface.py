"""The interface between the consensus member and the services that use it."""

import asyncio
from collections.abc import Sequence
from typing import Protocol

from tinysns.domain.writes import Answer, Command, Effect
from tinysns.storage.lookups import StoredDeletion


class NotServing(Exception):
    """This master cannot serve clients, for example because it knows no leader or its disk is stalled.

    str() is a sentence for users. For a read, this failure is definite. For a submitted write, it is indefinite.
    """


class Overloaded(Exception):
    """The write was refused because too many are waiting here. It has no effect. str() is a sentence for users."""


class RolledBack(Exception):
    """A peer has seen newer data of this member, which must therefore not vote. str() names the peer."""

    def __init__(self, peer: int, incarnation: int) -> None:
        super().__init__(f"member {peer} has seen newer data from incarnation {incarnation} of this master")


class Listener(Protocol):
    """Receives the changes of this master's state, on the event loop and in log order."""

    def applied(self, effects: Sequence[Effect], applied_index: int, deletions: Sequence[StoredDeletion]) -> None:
        """Handle the changes of applied entries. Every read transaction that begins from here on sees them."""

    def installed(self, applied_index: int) -> None:
        """Handle a snapshot that has replaced the state, at `applied_index`. Continue all reads from their cursors."""

    def refusing(self, sentence: str) -> None:
        """Handle the start of a refusal. Disconnect clients at once, so that they can use another master."""


class Submitter(Protocol):
    """The part of the consensus member that services use."""

    def submit(self, command: Command) -> "asyncio.Future[Answer]":
        """Propose a command. Return a future for its answer, which is set when this master has applied the command.

        The command survives a change of the leader. The future can fail with NotServing or Overloaded. Cancel it to
        stop waiting. Commands enter the log in the order of the calls. If the same (session, number) is submitted
        twice, both futures get the same answer. Raise NotServing if this master does not serve.
        """

    async def read_barrier(self) -> None:
        """Wait until this master has applied every write that was acknowledged before the call, by any master.

        Raise NotServing.
        """

    async def make_way_for_checkpoint(self) -> None:
        """Return when the next long query may start. Without a pause between them, SQLite's log would grow for ever."""

    async def serving(self, *, writes: bool = False) -> None:
        """Wait until this master accepts reads, or writes as well if `writes` is set.

        Raise NotServing if this master is stopping.
        """

    def add_listener(self, listener: Listener) -> None: ...

    @property
    def applied_index(self) -> int:
        """The log index up to which listeners have received all effects."""

    @property
    def is_state_free(self) -> bool:
        """Whether the event loop can use the state, and need not wait for another thread or for a bad disk."""

    @property
    def level(self) -> int:
        """The level of the cluster, as far as this master has applied the log."""
