"""Clients in these tests have long deadlines, unless a test sets others."""

from functools import partial

import pytest

from tinysns.client import Limits, client


@pytest.fixture(autouse=True)
def _patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """The usual limits suit people; what must succeed may take longer on a busy machine."""
    monkeypatch.setattr(client, "Limits", partial(Limits, deadline_seconds=60.0, connect_seconds=60.0))
