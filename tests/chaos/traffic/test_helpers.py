"""A helper process that fails, ends or hangs is reported by its name."""

import asyncio
import os

import pytest

from chaos.errors import CannotRun
from chaos.traffic.helpers import Helper


class Lost(CannotRun):
    pass


class Unreliable:
    async def check(self) -> None:
        raise Lost("found a gap")

    async def end(self, status: int) -> None:
        os._exit(status)


def test_an_error_keeps_its_class_and_an_end_is_noticed() -> None:
    with Helper("ann", Unreliable) as helper:
        with pytest.raises(Lost, match="ann found a gap"):
            helper.call(Unreliable.check)
        with pytest.raises(CannotRun, match="ann ended early, with exit status 7"):
            helper.call(Unreliable.end, 7)


def test_a_call_has_a_time_limit() -> None:
    with Helper("ann", asyncio.Event, seconds=0.1) as helper, pytest.raises(CannotRun, match="ann did not answer"):
        helper.call(asyncio.Event.wait)
