"""The filter `restored_tokens`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

DOCUMENTATION = """
name: restored_tokens
short_description: Say how many names have another token in a backup than in the data that it replaces
description: The numbers are those of the most advanced host that can compare its data with the backup.
options:
  _input: {description: The output of C(sns restore prepare) or C(sns restore look) of each host., type: list}
"""
RETURN = """
_value:
  description: A sentence.
"""

_ADVICE = "repeat later bans, and ask users who have since registered or replaced a token to run `sns register`"


def restored_tokens(hosts: Sequence[Mapping[str, Any]]) -> str:
    compared = [held for held in hosts if held.get("tokens")]
    if not compared:
        return f"as in the backup, and no old data shows which have changed since: {_ADVICE}"
    tokens = max(compared, key=lambda held: held["applied_index"])["tokens"]
    counts = (
        f"names that go back to an older token: {tokens['older']:,}; that lose their registration: {tokens['lost']:,}"
    )
    return f"{counts}; {_ADVICE}" if any(tokens.values()) else counts


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"restored_tokens": restored_tokens}
