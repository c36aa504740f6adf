"""A change of members fails definitely only if it was certainly not made."""

from types import SimpleNamespace

import pytest

from tinysns.domain.membership import Part
from tinysns.master.member_changes import Members
from tinysns.rpc.failures import CallFailed


class Leader:
    """The node and its replica. It gives these answers, and repeats the last one."""

    def __init__(self, *objections: str) -> None:
        self._objections = list(objections)

    def members(self) -> tuple[list[int], list[int]]:
        return [1, 2, 3, 4], []

    async def change_member(self, what: str, node: int) -> SimpleNamespace:
        assert (what, node) == ("remove", 4)
        objection = self._objections.pop(0) if self._objections[1:] else self._objections[0]
        return SimpleNamespace(objection=objection, text="a reason")

    def with_names(self, text: str) -> str:
        return text


@pytest.mark.parametrize("objection", ["NOT_LEADER", "MISSING"])
async def test_a_proposed_change_may_still_take_effect_after_an_error(objection: str) -> None:
    leader = Leader("BUSY", "", objection)
    changing = Members(leader, leader)  # type: ignore[arg-type]
    with pytest.raises(TimeoutError):
        await changing.change(4, Part.NONE)
    with pytest.raises(CallFailed, match="nothing was changed: a reason"):
        await changing.change(4, Part.NONE)
