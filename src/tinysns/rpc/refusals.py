"""Errors for user names that a caller cannot use, with the same status and text in all processes."""

import grpc

from tinysns.rpc.failures import CallFailed


def unknown_user(user: str) -> CallFailed:
    """Return the error for a user that has never logged in."""
    return CallFailed(
        grpc.StatusCode.NOT_FOUND, "UNKNOWN_USER", f"there is no user {user[:80]!r}; log in with that name first"
    )


def denied(user: str) -> CallFailed:
    """Return the error for the use of a registered name without its token."""
    sentence = f"the name {user[:80]!r} is registered; send its token, or use another name"
    return CallFailed(grpc.StatusCode.PERMISSION_DENIED, "DENIED", sentence)
