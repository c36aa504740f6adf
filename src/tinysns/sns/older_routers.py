"""Accept unary writes that routers of older releases forward. Delete this module when no cluster has such routers.

A router without a gateway forwards the calls of course clients to a master unchanged. It adds a session and a number to
the metadata of each write. If the master dies, it sends the write to another one, with the same session and number.
Such routers run beside this release while a cluster is upgraded.
"""

from collections.abc import Mapping

import grpc

from tinysns.course.backend import Service
from tinysns.course.gateway import Gateway
from tinysns.domain.writes import Command, Outcome, Write
from tinysns.replication.interface import NotServing, Overloaded, Submitter
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context
from tinysns.runtime.settings import ServingSettings
from tinysns.runtime.tasks import Tasks
from tinysns.sns.call_limits import failed, held

SESSION_KEY, NUMBER_KEY = "tinysns-session", "tinysns-number"
_MOST = (1 << 64) - 1


class MasterGateway(Gateway):
    """A gateway that also accepts writes with a session and a number in their metadata."""

    def __init__(self, submitter: Submitter, service: Service, tasks: Tasks, settings: ServingSettings) -> None:
        super().__init__(service, tasks, settings)
        self._submitter = submitter

    async def write(self, write: Write, context: Context) -> Outcome:
        metadata = {key: str(value) for key, value in context.invocation_metadata() or ()}
        if not {SESSION_KEY, NUMBER_KEY} & metadata.keys():
            return await super().write(write, context)
        session, number = (_checked(metadata, key) for key in (SESSION_KEY, NUMBER_KEY))
        try:
            async with held(None, self._seconds(context)):
                answer = await self._submitter.submit(Command(session, number, write))
        except (NotServing, Overloaded) as e:
            raise failed(e, definite=False) from None
        if answer.outcome in (Outcome.GAP, Outcome.SESSION_EXPIRED):  # the router then starts a new session
            definite = answer.outcome is Outcome.GAP or bool(answer.expected)
            sentence = "this write does not continue its session"
            raise CallFailed(grpc.StatusCode.FAILED_PRECONDITION, answer.outcome.name, sentence, definite=definite)
        return answer.outcome


def _checked(metadata: Mapping[str, str], key: str) -> int:
    text = metadata.get(key, "")
    if text.isdecimal() and len(text) <= len(str(_MOST)) and 1 <= int(text) <= _MOST:
        return int(text)
    sentence = f"the metadata {key} must be a decimal number from 1 to {_MOST}, not {text[:40]!r}"
    raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "BAD_ID", sentence)
