"""The service as the course gateway needs it. Routers reach it with the client library, masters in the same process."""

from collections.abc import AsyncGenerator, Callable, Iterable
from typing import Protocol

from tinysns.course.interfaces import Interface, ShownPost
from tinysns.domain.writes import Answer, Write


class WriteSession(Protocol):
    """A session of the service, for one write at a time."""

    async def write(self, write: Write, seconds: float | None = None) -> Answer:
        """Execute a write exactly once, whatever the number of tries, and return its answer.

        Without `seconds`, wait as long as the service needs. Raise CallFailed. After an error or a cancellation, use
        another session.
        """


class Service(Protocol):
    """The part of the service that the gateway uses. All methods raise CallFailed."""

    def session(self) -> WriteSession:
        """Return a new session."""

    async def read(self, interface: Interface, method: str, request: bytes, seconds: float) -> bytes:
        """Return the reply to a method of `Interface.reads`, with everything that was answered before this call."""

    async def has_timeline(self, user: str, seconds: float) -> bool:
        """Return whether this user has a timeline open at the master that answers this call."""

    def timeline(
        self, user: str, newest: int, message_of: Callable[[ShownPost], bytes]
    ) -> AsyncGenerator[Iterable[bytes], None]:
        """Yield messages of posts for this user: a backlog of `newest` posts, newest first, then all new ones in order.

        The timeline never ends. It continues after any fault without a gap or a duplicate.
        """
