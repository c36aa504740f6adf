"""Finds folders that the service must not take or delete."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from ..members.disks import misplaced
from ..members.variables import host_from
from .settings import Values, is_shared

Facts = Mapping[str, Any]
"""The description of one host, as roles/cluster/files/describe_host.py prints it."""


def foreign(settings: Values, facts: Facts, name: str) -> Iterator[str]:
    """Check that the folder is empty or has the marker of the service, because destroy.yml removes its contents."""
    if other := facts["foreign"][name]:
        yield f"{name} is {settings[name]}, which contains other files ({other}); it must be a folder of its own."


def misplaced_data(facts: Mapping[str, Facts], names: Collection[str], replaced: Collection[str] = ()) -> list[str]:
    """Return a sentence for each host with the data of another one. `replaced`: hosts that may have foreign data."""
    clusters = _hosts_by_cluster({host: facts[host] for host in names if host in facts and host not in replaced})
    hosts = {host: host_from(found) for host, found in facts.items() if "error" not in found}
    return misplaced(hosts, names, *clusters) if len(clusters) == 1 else []


def _hosts_by_cluster(facts: Mapping[str, Facts]) -> dict[str, list[str]]:
    clusters: dict[str, list[str]] = {}
    for host, found in facts.items():
        if found.get("founded") == "founded" and found["cluster"]:
            clusters.setdefault(found["cluster"], []).append(host)
    return clusters


def destroy_problems(settings: Mapping[str, Values], facts: Mapping[str, Facts]) -> list[str]:
    """Return a sentence for each reason not to destroy. `facts`: only of the hosts that can be reached."""
    if len(clusters := _hosts_by_cluster(facts)) > 1:
        each = "; ".join(f"{', '.join(hosts)} of {cluster}" for cluster, hosts in clusters.items())
        return [
            f"The hosts have the data of different clusters: {each}. Nothing was removed: correct the addresses in the"
            " inventory, or destroy one cluster at a time with --limit."
        ]
    found = [f"{host}: {sentence}" for host in facts for sentence in _destroy(settings[host], facts[host])]
    names = {*settings, *(name for one in facts.values() for name in one.get("members", ()))}  # inventories get stale
    return found or (misplaced_data(facts, sorted(names)) if len(facts) < len(settings) else [])  # some hosts stay


def _destroy(settings: Values, facts: Facts) -> Iterator[str]:
    if "error" in facts:
        yield (
            f"{settings['tinysns_python']} cannot inspect the host: {facts['error']}. Nothing was removed: name Python"
            " 3.9 or newer in tinysns_python."
        )
        return
    for name in ("tinysns_config", "tinysns_data"):
        if other := facts["foreign"][name]:
            yield (
                f"{name} is {settings[name]}, which has files ({other}) but no marker of the service. Nothing was"
                " removed: correct the setting, or empty that folder yourself."
            )
    if facts["data_target"] != settings["tinysns_data"] and is_shared(facts["data_target"]):
        yield (
            f"{settings['tinysns_data']} leads to {facts['data_target']}, which may have other files. Nothing was"
            " removed: delete the data and the link yourself."
        )
    if facts["stranded"]:
        yield (
            f"tinysns_data is {settings['tinysns_data']}, and the data is in {facts['stranded']}. Nothing was removed:"
            " correct the setting."
        )
