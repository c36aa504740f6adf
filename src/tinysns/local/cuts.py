"""The cuts in the network of a local cluster. Each is a file in one folder, and lasts until the file is deleted.

    h1       h1 cannot exchange data with the other hosts
    h1,h2    these two reach each other, but no other host
    to-h1    h1 receives nothing from the other hosts, which still receive its data

Clients reach all hosts. network.py carries the cuts out, and adds a line to the file for each connection that it stops.
"""

import os
import re
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

_ONE_WAY = "to-"
_NAME = re.compile(rf"({_ONE_WAY})?h\d+([, ].*)?")
_MAX_FILE_BYTES = 4096


@dataclass(frozen=True, slots=True)
class Cut:
    """Separates `hosts` from all others. `is_one_way`: only the data to them is lost."""

    hosts: frozenset[str]
    is_one_way: bool = False

    def stops(self, sender: str, receiver: str) -> bool:
        if self.is_one_way:
            return receiver in self.hosts and sender not in self.hosts
        return (sender in self.hosts) != (receiver in self.hosts)


class Cuts:
    """The cuts of the cluster in this folder. Any process of its user can change them."""

    def __init__(self, cluster_folder: Path) -> None:
        self.folder = cluster_folder / "cuts"

    def read(self) -> dict[str, Cut]:
        """Return the cuts by the names of their files. Files with other names are no cuts, and stay."""
        try:
            names = [entry.name for entry in os.scandir(self.folder) if entry.is_file()]
        except FileNotFoundError:
            return {}
        return {name: _parse(name) for name in names if _NAME.fullmatch(name)}

    def file(self, hosts: Iterable[str], *, is_one_way: bool = False) -> Path:
        """Return the file to create for this cut."""
        return self.folder / f"{_ONE_WAY if is_one_way else ''}{','.join(sorted(hosts))}"

    def remove_all(self) -> None:
        for name in self.read():
            (self.folder / name).unlink(missing_ok=True)

    def find(self, sender: str, receiver: str) -> str:
        """Return the name of a cut that stops this data; empty if there is none."""
        return next((name for name, cut in self.read().items() if cut.stops(sender, receiver)), "")

    def note_stopped(self, sender: str, receiver: str) -> None:
        """Record in the file of its cut that a connection was stopped, unless the file is long."""
        with suppress(OSError):  # the cut has ended, or the disk is full
            descriptor = os.open(self.folder / self.find(sender, receiver), os.O_WRONLY | os.O_APPEND)
            with open(descriptor, "a") as file:
                if os.fstat(descriptor).st_size < _MAX_FILE_BYTES:
                    file.write(f"{sender} to {receiver}\n")


def _parse(name: str) -> Cut:
    return Cut(frozenset(name.removeprefix(_ONE_WAY).replace(",", " ").split()), name.startswith(_ONE_WAY))
