"""Create and remove the cuts in the network of a local cluster. runtime/cut_files.py describes their files.

Clients reach all hosts. network.py carries the cuts out, and adds a line to the file for each connection that it stops.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from tinysns.runtime.cut_files import FOLDER, ONE_WAY, Cut, read_cuts

_MAX_FILE_BYTES = 4096


class Cuts:
    """The cuts of the cluster in this folder. Any process of its user can change them."""

    def __init__(self, cluster_folder: Path) -> None:
        self.folder = cluster_folder / FOLDER

    def read(self) -> dict[str, Cut]:
        return read_cuts(self.folder)

    def file(self, hosts: Iterable[str], *, is_one_way: bool = False) -> Path:
        """Return the file to create for this cut."""
        return self.folder / f"{ONE_WAY if is_one_way else ''}{','.join(sorted(hosts))}"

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
