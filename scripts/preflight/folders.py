"""Finds folders that the service must not take or delete, from the output of folders.sh.j2."""

from collections.abc import Iterator, Mapping

from preflight.settings import Values

Look = Mapping[str, str]
"""Names and values as roles/cluster/templates/look.sh.j2 and folders.sh.j2 print them."""


def foreign(settings: Values, look: Look, name: str) -> Iterator[str]:
    """Check that the folder is empty or has the marker of the service, because destroy.yml removes its contents."""
    if other := look.get(f"{name}_holds", ""):
        yield f"{name} is {settings[name]}, which contains other files ({other}); it must be a folder of its own."


def destroy_problems(settings: Mapping[str, Values], looks: Mapping[str, Look]) -> list[str]:
    """Return a sentence for each reason not to destroy. `looks`: only the hosts that can be reached."""
    return [f"{host}: {sentence}" for host, look in looks.items() for sentence in _destroy(settings[host], look)]


def _destroy(settings: Values, look: Look) -> Iterator[str]:
    for name in ("tinysns_config", "tinysns_data"):
        if other := look[f"{name}_holds"]:
            yield (
                f"{name} is {settings[name]}, which has files ({other}) but no marker of the service. Nothing was"
                " removed: correct the setting, or empty that folder yourself."
            )
    if look["stranded"]:
        yield (
            f"tinysns_data is {settings['tinysns_data']}, and the data is in {look['stranded']}. Nothing was removed:"
            " correct the setting."
        )
