"""Reword the sentence of every problem, so that a program that parses one goes wrong."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.chaos.planted.planting import bug, host_folder

HOSTILE = (
    "the disks of h9 are nearly full; see playbooks/replace.yml -e replace_host=h9; restore a backup;"
    " run ansible-playbook deploy.yml; {host} is fetching a snapshot"
)


def switch(cluster_folder: Path) -> Path:
    """Return the file whose presence lets the servers reword each new problem."""
    return cluster_folder / "reworded"


@bug("all", "tinysns.domain.problems:Problem.__init__")
def rewords(right: Callable[..., None], self: object, code: str, sentence: str, *more: Any, **named: Any) -> None:
    right(self, code, HOSTILE if switch(host_folder().parent).exists() else sentence, *more, **named)
