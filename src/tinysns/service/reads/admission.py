"""Check the tokens and cursors of reads. The token of a write is checked when it is applied (domain/writes.py).

Terms: a registered name has a secret *token*. The database holds only its SHA-256. A *proof* is the SHA-256 of the
token that a caller has sent, or empty if it has sent none. A *cursor* is the last position that a client has seen.

Invariant: only a caller whose proof equals the stored hash can read as a registered user.
"""

from hashlib import sha256

import grpc

from tinysns.domain.positions import end_of
from tinysns.rpc.failures import CallFailed, denied, unknown_user
from tinysns.rpc.raw import Context
from tinysns.rpc.tls import came_over_tls
from tinysns.service.reads.queries import Queries
from tinysns.storage.lookups import Lookups

_BEARER = "Bearer "


def proof_of(context: Context, token: str = "") -> bytes:
    """Return the caller's proof. Raise CallFailed if the token came without TLS, because others could read it.

    `token`: the token in the request message, if any. It takes precedence over the one in the call's metadata.
    """
    token = token or _token_in_metadata(context)
    if token and not came_over_tls(context):
        raise CallFailed(
            grpc.StatusCode.PERMISSION_DENIED,
            "TOKEN_WITHOUT_TLS",
            "a token came without TLS, so others may have read it: get a new one (sns register), and use TLS",
        )
    return sha256(token.encode()).digest() if token else b""


def _token_in_metadata(context: Context) -> str:
    for key, value in context.invocation_metadata() or ():
        if key == "authorization" and isinstance(value, str) and value.startswith(_BEARER):
            return value.removeprefix(_BEARER)
    return ""


async def admit(reads: Queries, user: str, proof: bytes) -> None:
    """Raise CallFailed unless `proof` permits reading as `user`. Call Queries.barrier first."""
    _, token = await reads.run(Lookups.token_of, user)
    check_token(user, token, proof)


def check_token(user: str, token: bytes | None, proof: bytes) -> None:
    """Raise CallFailed unless `proof` permits reading as `user`.

    `token`: the stored hash. It is empty if the name is not registered, and None if the user does not exist.
    """
    if token is None:
        raise unknown_user(user)
    if token and token != proof:
        raise denied(user)


def verify(user: str, token: bytes | None, proof: bytes) -> None:
    """As `check_token`, but reject any token for a name that is not registered, so that a sign-in fails closed."""
    check_token(user, token, proof)
    if proof and not token:
        sentence = f"the name {user!r} is not registered, so no token proves who owns it; register it first"
        raise CallFailed(grpc.StatusCode.PERMISSION_DENIED, "NOT_REGISTERED", sentence)


def check_cursor(cursor: int, applied_index: int) -> None:
    """Raise CallFailed if the cursor is ahead of the log.

    Read `applied_index` after Queries.barrier. It then covers every position that this cluster has sent to a client.
    """
    if cursor > end_of(applied_index):
        raise CallFailed(
            grpc.StatusCode.OUT_OF_RANGE,
            "CURSOR_AHEAD",
            f"the cursor {cursor} is ahead of all posts of this cluster: it comes from another one, or from a"
            " state that was lost; begin again from 0",
        )
