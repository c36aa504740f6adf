"""A cache of user names for tab completion."""

import asyncio
import contextlib
from collections.abc import Sequence

from tinysns.client import Client, Listing, SnsError

_FRESH_SECONDS = 2.0


class Names:
    """Returns cached names at once. A request for outdated names starts a refresh in the background."""

    def __init__(self, client: Client, user: str) -> None:
        self._client, self._user = client, user
        self._listing = Listing((), (), ())
        self._fresh_until = 0.0
        self._refreshing: asyncio.Task[None] | None = None

    def learn(self, listing: Listing) -> None:
        """Store a listing that was just received."""
        self._listing = listing
        self._fresh_until = asyncio.get_running_loop().time() + _FRESH_SECONDS

    def expire(self) -> None:
        """Mark the names as outdated, after a follow or unfollow."""
        self._fresh_until = 0.0

    def after(self, verb: str) -> Sequence[str]:
        """Return the names that make sense after this command."""
        self.refresh()
        if verb == "FOLLOW":
            return sorted(set(self._listing.users) - set(self._listing.following) - {self._user})
        return self._listing.following if verb == "UNFOLLOW" else ()

    def refresh(self) -> None:
        """Start a refresh, unless one is running or the names are fresh."""
        now = asyncio.get_running_loop().time()
        if now >= self._fresh_until and (self._refreshing is None or self._refreshing.done()):
            self._refreshing = asyncio.create_task(self._refresh(), name="names to complete")

    async def close(self) -> None:
        if self._refreshing:
            self._refreshing.cancel()
            await asyncio.gather(self._refreshing, return_exceptions=True)

    async def _refresh(self) -> None:
        with contextlib.suppress(SnsError):  # keep the old names
            self.learn(await self._client.list(self._user))
