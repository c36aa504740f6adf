"""Divide a number of bytes among the connections of a server. budget.py says which messages count.

A call *claims* the size of a message, and waits while there is no room. The first claim of a connection can use all
free bytes, but its further ones only a share of them. So a client that sends too much, or does not read, waits for its
own messages, and n such clients together fill n / (n + 4) of the room. evictions.py deals with more of them.
"""

import asyncio
from functools import cached_property

_SHARE = 1 / 4
_SHORT_SHARE = 3 / 4  # of the room; with more in use, it is running short


class NoRoom(Exception):
    """Drop the message, wait until the claim has `size_bytes`, and make the message again."""

    def __init__(self, size_bytes: int) -> None:
        self.size_bytes = size_bytes


class _Line:
    """Claims that wait in order. Only the first one checks whether it fits."""

    def __init__(self) -> None:
        self.turn, self.freed = asyncio.Lock(), asyncio.Event()

    async def next_release(self) -> None:
        self.freed.clear()
        await self.freed.wait()


class Account:
    """The claims of one connection. It exists only while they hold room or wait for it."""

    def __init__(self) -> None:
        self.held_bytes = self.waiting = 0

    @cached_property
    def line(self) -> _Line:
        return _Line()


class Room:
    """`admits_all`: the first claim of a connection never waits, even if that exceeds the room."""

    def __init__(self, size_bytes: int, *, admits_all: bool = False) -> None:
        self.admits_all = admits_all
        self.size_bytes = self.free_bytes = size_bytes
        self.accounts: dict[str, Account] = {}  # by peer
        self.claims = set["Claim"]()  # that hold room
        self.line = _Line()  # for the first claims of connections

    @property
    def is_short(self) -> bool:
        return self.is_short_without(0)

    def is_short_without(self, freed_bytes: int) -> bool:
        return self.size_bytes - self.free_bytes - freed_bytes > _SHORT_SHARE * self.size_bytes


class Claim:
    """The room of one message. End with `set(0)`.

    `awaits_peer`: whether only the client can release it, by sending or reading.
    """

    __slots__ = ("_room", "awaits_peer", "peer", "size_bytes", "version")

    def __init__(self, room: Room, peer: str, *, awaits_peer: bool = False) -> None:
        self._room, self.peer, self.awaits_peer = room, peer, awaits_peer
        self.size_bytes = 0
        self.version = 0  # counts its releases

    @property
    def waiting_ahead(self) -> int:
        """The claims of this connection that wait."""
        account = self._room.accounts.get(self.peer)
        return account.waiting if account else 0

    @property
    def is_alone(self) -> bool:
        """Whether no claim of this connection holds room or waits."""
        return self.peer not in self._room.accounts

    def set(self, size_bytes: int) -> None:
        """Hold this many bytes, even if there is no room."""
        if not (added_bytes := size_bytes - self.size_bytes):
            return
        room = self._room
        account = room.accounts.get(self.peer) or room.accounts.setdefault(self.peer, Account())
        self.size_bytes = size_bytes
        account.held_bytes += added_bytes
        room.free_bytes -= added_bytes
        if added_bytes > 0:
            room.claims.add(self)
            return
        self.version += 1
        if not size_bytes:
            room.claims.discard(self)
        if account.waiting:
            account.line.freed.set()
        elif not account.held_bytes:
            del room.accounts[self.peer]
        room.line.freed.set()

    def try_set(self, size_bytes: int) -> bool:
        """Hold at least this many bytes if that overtakes no other claim. Otherwise, hold none, and return False."""
        if size_bytes <= self.size_bytes:
            return True
        had_turn = self.size_bytes > 0
        self.set(0)
        account = self._room.accounts.get(self.peer)
        held_bytes = account.held_bytes if account else 0
        is_next = had_turn or not ((account and account.waiting) or (not held_bytes and self._room.line.turn.locked()))
        if is_next and self._fits(held_bytes, size_bytes):
            self.set(size_bytes)
        return self.size_bytes > 0

    def require(self, size_bytes: int) -> None:
        """As `try_set`, but raise NoRoom."""
        if not self.try_set(size_bytes):
            raise NoRoom(size_bytes)

    async def wait_for(self, size_bytes: int) -> None:
        """Hold at least this many bytes, after the earlier claims of this connection."""
        if self.try_set(size_bytes):
            return
        room = self._room
        account = room.accounts.setdefault(self.peer, Account())
        account.waiting += 1
        try:
            async with account.line.turn:
                while account.held_bytes and not self._fits(account.held_bytes, size_bytes):
                    await account.line.next_release()
                if not account.held_bytes:
                    async with room.line.turn:
                        while not self._fits(0, size_bytes):
                            await room.line.next_release()
                self.set(size_bytes)
        finally:
            account.waiting -= 1
            if not account.waiting and not account.held_bytes:
                del room.accounts[self.peer]

    def _fits(self, held_bytes: int, size_bytes: int) -> bool:
        room = self._room
        if held_bytes:
            return held_bytes + size_bytes <= _SHARE * room.free_bytes
        return room.admits_all or min(size_bytes, room.size_bytes) <= room.free_bytes
