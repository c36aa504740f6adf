"""A cache of user names for tab completion. It holds one page: the names that start with what the user has typed."""

import asyncio
import contextlib
from collections.abc import Sequence
from typing import NamedTuple

from tinysns.client import Client, Listing, SnsError

_FRESH_SECONDS = 2.0
# If more names match, none is offered: Tab would insert the common beginning of only some of them.
_MAX_NAMES = 1_000


class _Known(NamedTuple):
    """All names that start with `prefix`; None if they are too many."""

    prefix: str
    users: Sequence[str] | None
    following: Sequence[str] | None

    def answers(self, prefix: str) -> bool:
        """Return whether a request for this prefix would find nothing new."""
        return prefix == self.prefix or (prefix.startswith(self.prefix) and self.users is not None)


class Names:
    """Returns cached names at once. A request for outdated or missing names starts a refresh in the background."""

    def __init__(self, client: Client, user: str) -> None:
        self._client, self._user = client, user
        self._known = _Known("", None, None)
        self._wanted_prefix = ""
        self._fresh_until = 0.0
        self._refreshing: asyncio.Task[None] | None = None

    def learn(self, listing: Listing) -> None:
        """Store a listing that was just received."""
        self._store(_Known("", listing.users, listing.following))

    def expire(self) -> None:
        """Mark the names as outdated, after a follow or unfollow."""
        self._fresh_until = 0.0

    def after(self, verb: str, prefix: str) -> Sequence[str]:
        """Return the names with this prefix that make sense after this command."""
        self.refresh(prefix)
        known = self._known
        if not prefix.startswith(known.prefix):
            return ()
        users, following = (
            {n for n in names or () if n.startswith(prefix)} for names in (known.users, known.following)
        )
        return sorted({"FOLLOW": users - following - {self._user}, "UNFOLLOW": following}.get(verb, ()))

    def refresh(self, prefix: str = "") -> None:
        """Fetch the names with this prefix in the background, unless the cache has them and they are fresh."""
        self._wanted_prefix = prefix
        is_fresh = asyncio.get_running_loop().time() < self._fresh_until and self._known.answers(prefix)
        if not is_fresh and (self._refreshing is None or self._refreshing.done()):
            self._refreshing = asyncio.create_task(self._refresh(), name="names to complete")

    async def close(self) -> None:
        if self._refreshing:
            self._refreshing.cancel()
            await asyncio.gather(self._refreshing, return_exceptions=True)

    async def _refresh(self) -> None:
        with contextlib.suppress(SnsError):  # keep the old names
            self._store(await self._fetch(self._wanted_prefix))
            while not self._known.answers(self._wanted_prefix):  # the user has typed on
                self._store(await self._fetch(self._wanted_prefix))

    async def _fetch(self, prefix: str) -> _Known:
        users = await self._client.users_page(prefix=prefix, limit=_MAX_NAMES)
        following = await self._client.following_page(self._user, prefix=prefix, limit=_MAX_NAMES)
        return _Known(prefix, None if users.more else users.users, None if following.more else following.users)

    def _store(self, known: _Known) -> None:
        self._known = known
        self._fresh_until = asyncio.get_running_loop().time() + _FRESH_SECONDS
