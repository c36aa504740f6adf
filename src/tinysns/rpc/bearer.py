"""Send the token of a registered name with a call. A channel has no token, so that many users can share it.

On the shared streams, tokens travel in the messages. A master of release 0.3.0 takes the token of a write only as
metadata, so each user gets a separate stream there.
"""

from typing import TypeAlias

Metadata: TypeAlias = tuple[tuple[str, str], ...]


def check_token(token: str) -> None:
    """Raise ValueError unless gRPC can send this token. The message does not show it."""
    if not (token.isascii() and token.isprintable()):
        raise ValueError("a token has only printable ASCII characters; check it for a line end or other text")


def bearer(token: str) -> Metadata:
    """Return the metadata of a call with this token; none for an empty token."""
    return (("authorization", f"Bearer {token}"),) if token else ()
