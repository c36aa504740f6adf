"""A change of members fails definitely only if it was certainly not made."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.router.support import members
from tinysns.domain.membership import Part
from tinysns.master.member_changes import Members
from tinysns.rpc.failures import CallFailed
from tinysns.runtime.settings import MasterSettings


class Leader:
    """As node and as replica of it: it loses its office, or all contact, right behind what it proposes."""

    def __init__(self, loses: str) -> None:
        self.loses = loses
        self.connected = frozenset({2, 3, 4})
        self.view = SimpleNamespace(leads=True)

    def members(self) -> tuple[list[int], list[int]]:
        return [1, 2, 3, 4], []

    def change(self, changes: list[tuple[str, int]]) -> None:
        assert changes == [("remove", 4)]
        if self.loses == "office":
            self.view.leads = False
        else:
            self.connected = frozenset()


@pytest.mark.parametrize("loses", ["office", "contact"])
async def test_a_change_that_was_proposed_may_come_later(loses: str) -> None:
    settings = MasterSettings("h1", "10.0.0.1:3011", Path("data"), Path("run"), members(4), ("10.0.0.1:3010",))
    leader = Leader(loses)
    changing = Members(settings, leader, leader)  # type: ignore[arg-type]
    with pytest.raises(TimeoutError):
        await changing.change(4, Part.NONE)
    with pytest.raises(CallFailed):
        await changing.change(4, Part.NONE)
