"""Read the cuts in the network of a local cluster. Each is a file in one folder, and lasts until the file is deleted.

    h1       h1 cannot exchange data with the other hosts
    h1,h2    these two reach each other, but no other host
    to-h1    h1 receives nothing from the other hosts, which still receive its data

The playground's page and `sns status` both read these files, so that they give one diagnosis.
"""

import os
import re
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

FOLDER = "cuts"
ONE_WAY = "to-"
_NAME = re.compile(rf"({ONE_WAY})?h\d+([, ].*)?")


@dataclass(frozen=True, slots=True)
class Cut:
    """Separates `hosts` from all others. `is_one_way`: only the data to them is lost."""

    hosts: frozenset[str]
    is_one_way: bool = False

    def stops(self, sender: str, receiver: str) -> bool:
        if self.is_one_way:
            return receiver in self.hosts and sender not in self.hosts
        return (sender in self.hosts) != (receiver in self.hosts)


def read_cuts(folder: Path) -> dict[str, Cut]:
    """Return the cuts by the names of their files. Files with other names are no cuts."""
    try:
        names = [entry.name for entry in os.scandir(folder) if entry.is_file()]
    except FileNotFoundError:
        return {}
    return {name: _parse(name) for name in names if _NAME.fullmatch(name)}


def cut_from(cuts: Collection[Cut], hosts: Collection[str]) -> dict[str, frozenset[str]]:
    """Return for each host the others with which it cannot exchange data."""
    return {a: frozenset(b for b in hosts if any(cut.stops(a, b) or cut.stops(b, a) for cut in cuts)) for a in hosts}


def _parse(name: str) -> Cut:
    return Cut(frozenset(name.removeprefix(ONE_WAY).replace(",", " ").split()), name.startswith(ONE_WAY))
