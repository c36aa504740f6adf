"""Check and raise the level of the cluster (domain/levels.py)."""

import asyncio

from grpc import StatusCode

from tinysns.domain import levels
from tinysns.replication.replica import Replica
from tinysns.replication.retention_limit import Statuses, release_level
from tinysns.rpc.failures import CallFailed
from tinysns.runtime.single_flight import SingleFlight
from tinysns.storage.entries import LevelRise
from tinysns.storage.state import StateMachine

RISE_SECONDS = 5.0
_LOOK_AGAIN_SECONDS = 0.02


class Levels:
    """The level, as one master uses it."""

    def __init__(self, replica: Replica, state: StateMachine) -> None:
        self._replica, self._state = replica, state
        self._voters = SingleFlight(replica.survey.ask_voters)

    async def require(self, level: int, action: str) -> None:
        """Raise CallFailed unless all members can apply the items of this level.

        If the level is lower, or a voter has returned to an earlier release, all voters must answer for themselves.
        """
        answers = [release_level(status) for status in self._replica.survey.voters.values() if status]
        if min(self._state.level, *answers, level) < level:
            _check(await self._voters.get(), level, action)

    async def rise(self) -> None:
        """Raise the level to that of this release. Raise CallFailed, NotServing, Overloaded, or TimeoutError."""
        if self._state.level < levels.NEWEST:
            _check(await self._replica.survey.ask_members(), levels.NEWEST, "raise the level")
            self._replica.propose(LevelRise(levels.NEWEST, self._replica.retention.safe_posts))
        async with asyncio.timeout(RISE_SECONDS):
            while self._state.level < levels.NEWEST:  # noqa: ASYNC110  # once in a cluster's life, so no listener
                await asyncio.sleep(_LOOK_AGAIN_SECONDS)


def _check(members: Statuses, level: int, action: str) -> None:
    if older := [name for name, status in members.items() if status and release_level(status) < level]:
        sentence = f"cannot {action} while {', '.join(older)} runs an older release; run playbooks/upgrade.yml"
        raise CallFailed(StatusCode.FAILED_PRECONDITION, "UPGRADE_NEEDED", sentence)
    if silent := [name for name, status in members.items() if not status]:
        sentence = f"cannot {action} while {', '.join(silent)} does not answer; try later, or see `sns status`"
        raise CallFailed(StatusCode.UNAVAILABLE, "MEMBER_DOWN", sentence)
