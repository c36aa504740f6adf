"""Finds folders that the service must not take, and data that it must not delete."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from ..members.disks import misplaced
from ..members.variables import host_from
from .settings import Values

Facts = Mapping[str, Any]
"""The description of one host, as roles/cluster/files/describe_host.py prints it."""


def problems(settings: Values, facts: Facts, is_member: bool) -> Iterator[str]:
    """Find files that the service would overwrite, and folders with other files that would need a new owner."""
    config, data, user = (str(settings[name]) for name in ("tinysns_config", "tinysns_data", "tinysns_user"))
    yield from _unmarked(settings, facts)
    below, releases = f"{facts['data_target']}/tinysns", f"{settings['release_root']}/tinysns"
    way_to_data = f"set tinysns_data to {below}" if facts["data_target"] == data else f"link to {below}"
    wanted = [  # a folder, the owner that it needs, and the way out
        (config, "root", f"set tinysns_config to {config}/tinysns"),
        (f"{config}/tls", "root", f"set tinysns_config to {config}/tinysns"),
        (releases, "root", f"set release_root to {releases}"),
        (data, user, way_to_data + (", and move the service's files there" if facts["has_data"] else "")),
    ]
    if is_member:  # systemd would give all files in it to the user
        wanted.append((f"/run/{settings['tinysns_runtime']}", user, "set tinysns_runtime to another name"))
    for folder, owner, remedy in wanted:
        found = facts["shared"].get(folder)
        if found and found["owner"] != owner and not (folder == data and found["is_writable"]):
            real = facts["data_target"] if folder == data else folder
            yield f"{real} belongs to {found['owner']}, and has other files ({found['entry']}): {remedy}."


def _unmarked(settings: Values, facts: Facts) -> Iterator[str]:
    """Find files that may be those of the service or of another program. Only the operator can tell."""
    for name, marker in (("tinysns_config", "client.toml"), ("tinysns_data", "cluster.json")):
        if file := facts["foreign"][name]:
            yield (
                f"{name} is {settings[name]}, which has {file}, but no {marker} that the service has written:"
                " correct the setting, or move away all files there that have the service's names."
            )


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
    yield from (f"{sentence} Nothing was removed." for sentence in _unmarked(settings, facts))
    if facts["stranded"]:
        yield (
            f"tinysns_data is {settings['tinysns_data']}, and the data is in {facts['stranded']}. Nothing was removed:"
            " correct the setting."
        )
