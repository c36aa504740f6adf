"""The error of a deletion is indefinite only if one of its tries may have deleted the post."""

import pytest
from grpc import StatusCode

from tests.client.double import Cluster, Context, Master
from tinysns.client import Client, Definite, Indefinite, SnsError
from tinysns.client._links import retrying
from tinysns.rpc.failures import CallFailed

UNKNOWN_EFFECT = CallFailed(StatusCode.UNAVAILABLE, "NOT_YET", "not applied yet", definite=False)
UNKNOWN_USER = CallFailed(StatusCode.NOT_FOUND, "UNKNOWN_USER", "no such user")
MEMBER_DOWN = CallFailed(StatusCode.UNAVAILABLE, "MEMBER_DOWN", "h3 does not answer")


@pytest.mark.parametrize(
    ("answers", "kind"),
    [
        ((UNKNOWN_EFFECT, UNKNOWN_USER), Definite),
        ((MEMBER_DOWN,), Definite),
        ((UNKNOWN_EFFECT, MEMBER_DOWN), Indefinite),
    ],
)
async def test_after_a_failed_try_only_a_final_refusal_is_definite(
    monkeypatch: pytest.MonkeyPatch, answers: tuple[CallFailed, ...], kind: type[SnsError]
) -> None:
    waiting = iter(answers)

    async def refuse(_master: Master, _request: object, context: Context) -> None:
        await next(waiting).end(context, definite=True)

    monkeypatch.setattr(Master, "DeletePost", refuse)
    monkeypatch.setattr(retrying, "_WAITING_SHARE", 0.0)
    async with Cluster() as cluster, Client(cluster.router_addresses) as client:
        with pytest.raises(kind, match=str(answers[-1])):
            await client.delete_post("ada", 1)
