"""Send the token of a registered name with a call. A channel has no token, so that many users can share it."""

from typing import TypeAlias

Metadata: TypeAlias = tuple[tuple[str, str], ...]


def bearer(token: str) -> Metadata:
    """Return the metadata of a call with this token; none for an empty token."""
    return (("authorization", f"Bearer {token}"),) if token else ()
