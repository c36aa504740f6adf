"""Writes that older routers name take effect once, at whichever masters they are tried."""

from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.service.support import Member, fails, members

Name = Sequence[tuple[str, str]]


def name(session: int | str, number: int) -> Name:
    return (("tinysns-session", str(session)), ("tinysns-number", str(number)))


MALFORMED = (name(7, 1)[:1], name(0, 1), name(7, -1), name("x", 1), name(7, 1 << 64))


async def test_a_retry_at_another_master_gets_the_first_answer(tmp_path: Path) -> None:
    async with members(tmp_path, 2) as (one, two):
        for master in (one, two, one):
            assert await master.course.ask("Login", "ann", metadata=name(7, 1)) == "Login Successful!"
        assert await two.course.ask("Login", "ann", metadata=name(7, 2)) == "Welcome Back ann"
        await one.login("bob")
        for master in (one, two):
            assert await master.course.ask("Follow", "ann", "bob", metadata=name(7, 3)) == "Follow Successful"
            assert await master.course.ask("UnFollow", "ann", "bob", metadata=name(8, 1)) == "UnFollow Successful"
        assert await two.course.ask("Follow", "ann", "bob", metadata=name(7, 4)) == "Follow Successful"


async def test_a_session_works_across_both_interfaces(master: Member) -> None:
    await master.login("ann", "bob")
    for method, number, text in (("Join", 1, "Join Successful"), ("Leave", 2, "Leave Successful")):
        for _ in range(2):
            assert (
                await master.course.ask(f"hw2.MessengerServer/{method}", "ann", "bob", metadata=name(7, number)) == text
            )


@pytest.mark.parametrize(
    ("metadata", "code", "error"),
    [
        (name(7, 3), "FAILED_PRECONDITION", ("GAP", True)),
        (name(8, 2), "FAILED_PRECONDITION", ("SESSION_EXPIRED", False)),
        *((malformed, "INVALID_ARGUMENT", ("BAD_ID", True)) for malformed in MALFORMED),
    ],
)
async def test_a_wrong_id_writes_nothing(master: Member, metadata: Name, code: str, error: tuple[str, bool]) -> None:
    await master.course.ask("Login", "ann", metadata=name(7, 1))
    assert await fails(master.course.call("Login", "bob", metadata=metadata), code) == error
    assert (await master.course.call("List", "ann")).all_users == ["ann"]


async def test_a_call_with_an_invalid_name_uses_no_number(master: Member) -> None:
    assert await master.course.ask("Login", "no spaces", metadata=name(7, 1)) == "Invalid Username"
    assert await master.course.ask("Login", "ann", metadata=name(7, 1)) == "Login Successful!"
