"""Finds folders that the service must not take or delete."""

from collections.abc import Iterator, Mapping
from typing import Any

from .settings import Values

Facts = Mapping[str, Any]
"""The description of one host, as roles/cluster/files/describe_host.py prints it."""


def foreign(settings: Values, facts: Facts, name: str) -> Iterator[str]:
    """Check that the folder is empty or has the marker of the service, because destroy.yml removes its contents."""
    if other := facts["foreign"][name]:
        yield f"{name} is {settings[name]}, which contains other files ({other}); it must be a folder of its own."


def destroy_problems(settings: Mapping[str, Values], facts: Mapping[str, Facts]) -> list[str]:
    """Return a sentence for each reason not to destroy. `facts`: only of the hosts that can be reached."""
    return [f"{host}: {sentence}" for host, found in facts.items() for sentence in _destroy(settings[host], found)]


def _destroy(settings: Values, facts: Facts) -> Iterator[str]:
    if "error" in facts:
        yield (
            f"{settings['tinysns_python']} cannot inspect the host: {facts['error']}. Nothing was removed: name Python"
            " 3.11 or newer in tinysns_python."
        )
        return
    for name in ("tinysns_config", "tinysns_data"):
        if other := facts["foreign"][name]:
            yield (
                f"{name} is {settings[name]}, which has files ({other}) but no marker of the service. Nothing was"
                " removed: correct the setting, or empty that folder yourself."
            )
    if facts["stranded"]:
        yield (
            f"tinysns_data is {settings['tinysns_data']}, and the data is in {facts['stranded']}. Nothing was removed:"
            " correct the setting."
        )
