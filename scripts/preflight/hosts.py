"""Finds problems on the hosts that would make a deploy fail, from the output of look.sh.j2."""

import re
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path

from preflight.folders import Look, foreign
from preflight.settings import PORTS

Settings = Mapping[str, object]

_FOUND_BY = {
    "address": "master_port",
    "peers": "master_peer_port",
    "inner": "master_inner_port",
    "tls": "master_tls_port",
}
"""The addresses by which masters and routers find a member: the name in settings files, and the setting of its port.
The slave's port is missing. Only operators use it, so it may change one host at a time."""

SCHEMA = Path(__file__).resolve().parents[2] / "src" / "tinysns" / "storage" / "schema.py"

MIN_PYTHON = (3, 11)
MIN_FREE_MB = 256  # for a new member; with less, its disk is full within minutes


def read_look(output: str) -> Look:
    """Parse the lines `name=value`. Ignore all others, for example a greeting at login."""
    pairs = (line.strip().partition("=") for line in output.splitlines())
    return {name: value.strip() for name, found, value in pairs if found}


def problems(
    groups: Mapping[str, list[str]],
    settings: Mapping[str, Settings],
    looks: Mapping[str, Look],
    replaced: Collection[str] = (),
) -> list[str]:
    """Return a sentence for each problem.

    `looks`: only the hosts that take part in this deploy. `replaced`: hosts whose data is known to be lost.
    """
    absent = [host for host in groups["masters"] if host in groups.get("left_out", ())]
    if 2 * len(absent) >= len(groups["masters"]):
        return [f"{', '.join(absent)} cannot be reached, and the service needs more than half of its masters."]
    found = []
    for host, look in looks.items():
        found += [f"{host}: {sentence}" for sentence in _host(settings[host], look)]
        if host in groups["masters"]:
            found += [f"{host}: {sentence}" for sentence in _master(settings[host], look, groups["masters"])]
    found = found or list(_firewalls(settings, looks))
    masters = {host: looks[host] for host in groups["masters"] if host in looks}
    return found or [
        *_founding(groups["masters"], masters, replaced),
        *(list(_release(masters)) or _moved(settings, looks)),  # both ask for a stop, so one is enough
    ]


def _host(settings: Settings, look: Look) -> Iterator[str]:
    if look["init"] != "systemd":
        yield f"its first process is {look['init']}, and the service needs systemd."
    python = look["python"]
    if not python or tuple(map(int, python.split("."))) < MIN_PYTHON:
        oldest = ".".join(map(str, MIN_PYTHON))
        yield (
            f"{settings['tinysns_python']} is {python or 'missing'}, and the service needs {oldest} or newer: install"
            " one, and name it in tinysns_python."
        )
    if settings["service_ip"] not in look["addresses"].split():
        yield (
            f"service_ip (by default ansible_host) is {settings['service_ip']}, and the host's addresses are"
            f" {look['addresses']}: set it to the one at which other hosts and clients reach it."
        )
    metrics = settings["tinysns_metrics_ip"]
    if metrics not in ("", "0.0.0.0", "127.0.0.1", *look["addresses"].split()):
        yield f"tinysns_metrics_ip is {metrics}, and the host's addresses are {look['addresses']}: use one of them."
    if look["taken"]:
        yield (
            f"another program uses a port of the service: {look['taken']}; stop it, or set another port"
            f" ({', '.join(PORTS)}, tinysns_metrics_port)."
        )
    if look["closed"]:
        yield f"the service's user cannot enter {look['closed']}: run `chmod o+x {look['closed']}` there."
    yield from foreign(settings, look, "tinysns_config")
    yield from foreign(settings, look, "tinysns_data")


def _master(settings: Settings, look: Look, masters: list[str]) -> Iterator[str]:
    data, user = settings["tinysns_data"], settings["tinysns_user"]
    yield from foreign(settings, look, "tinysns_runtime")
    parent = str(data).rpartition("/")[0]
    if not look["free_mb"]:
        yield f"{parent} is missing: mount a disk for the data there, or create the folder."
    elif not look["founded"] and not look["stranded"] and int(look["free_mb"]) < MIN_FREE_MB:
        # Only for a new member: a deploy is the way out for a cluster whose disks are full.
        yield (
            f"{parent} has {look['free_mb']} MB free, and the service needs {MIN_FREE_MB}: make room, or mount a larger"
            " disk there."
        )
    members = [member.partition("=")[0] for member in look["members"].split(",") if member]
    if members and set(members) != set(masters):
        yield (
            f"the cluster was created with the masters {', '.join(members)}, and the inventory has"
            f" {', '.join(masters)}. To change their names or number and keep all posts, run playbooks/backup.yml and"
            " playbooks/destroy.yml with the old inventory. Then run deploy.yml and playbooks/restore.yml with the new"
            " one. See docs/backups.md, Move to a new cluster."
        )
    if look["stranded"]:
        yield (
            f"tinysns_data is {data}, and the data is in {look['stranded']}: run playbooks/stop.yml, move that folder"
            " to its new place on every host, and deploy again."
        )
    elif look["owner"] not in ("", user):
        yield (
            f"the data in {data} belongs to {look['owner']}, and tinysns_user is {user}: set that back, or"
            f" `chown -R {user}: {data}` if the owner is wrong."
        )


def schema_version() -> int:
    """Return the schema version of this checkout. Members with different versions reject each other."""
    found = re.search(r"^SCHEMA_VERSION = (\d+)$", SCHEMA.read_text(), re.MULTILINE)
    assert found is not None
    return int(found[1])


def _firewalls(settings: Mapping[str, Settings], looks: Mapping[str, Look]) -> Iterator[str]:
    """Name the blocked ports of each host that takes part. Other hosts may be down."""
    for target in looks:
        blocked = [
            (source, int(endpoint.partition(":")[2]))
            for source, look in looks.items()
            for endpoint in look["blocked"].split()
            if endpoint.startswith(f"{settings[target]['service_ip']}:")
        ]
        if blocked:
            sources = ", ".join(sorted({source for source, _ in blocked}))
            ports = ", ".join(map(str, sorted({port for _, port in blocked})))
            yield f"{target}: {sources} cannot reach its TCP ports {ports}: open them in the firewall."


def _release(masters: Mapping[str, Look]) -> Iterator[str]:
    """Check that this release can read the data, and that its masters can replace the running ones one by one."""
    ours = schema_version()
    theirs = {host: int(look["schema"] or ours) for host, look in masters.items() if look["founded"]}
    if newer := [host for host, schema in theirs.items() if schema > ours]:
        yield (
            f"{', '.join(newer)}: its data is from a newer release than this checkout, which cannot read it: check"
            " out that release, or a later one, and deploy from there."
        )
    elif older := [host for host, schema in theirs.items() if schema < ours and masters[host]["runs"] == "active"]:
        limit = "" if len(older) == len(masters) else f" --limit {','.join(older)}"
        yield (
            f"{', '.join(older)}: the masters run an older, incompatible release, so they cannot be upgraded one at a"
            f" time. Run `ansible-playbook playbooks/stop.yml{limit}` and then `ansible-playbook deploy.yml`. The"
            " outage takes about a minute, and all data stays."
        )


def _moved(settings: Mapping[str, Settings], looks: Mapping[str, Look]) -> Iterator[str]:
    """Find running masters whose address would change.

    Masters and routers know each other by address. One master with a new address can still call the others at their old
    ones. Several would not find each other.
    """
    moved, same_ports = [], True
    for host, look in looks.items():
        ports = {name: settings[host][port] for name, port in _FOUND_BY.items() if f"{name} = " in look["listens"]}
        there = [f'{name} = "{settings[host]["service_ip"]}:{port}"' in look["listens"] for name, port in ports.items()]
        if look["runs"] == "active" and not all(there):
            moved.append(host)
            same_ports &= all(re.search(rf'{name} = "[\d.]+:{port}"', look["listens"]) for name, port in ports.items())
    if moved:
        alone = len(moved) == 1 and same_ports
        stop = f"stop.yml --limit {moved[0]}" if alone else "stop.yml, which is an outage,"
        yield (
            f"{', '.join(moved)} would listen elsewhere (service_ip or a port has changed),"
            f" and the other hosts would lose contact: run playbooks/{stop} and then deploy again."
        )


def _founding(masters: list[str], looks: Mapping[str, Look], replaced: Collection[str]) -> Iterator[str]:
    """Check that all masters create the cluster together, and only once.

    If a master has no data and others do, it has lost its disk. The same is true if any master has the slave's unit,
    which `members` shows. Every release installs it after all masters have their data, and removes it before the data.
    """
    lost = [host for host, look in looks.items() if not look["founded"]]
    is_installed = any(look["members"] for look in looks.values())
    looks = {host: look for host, look in looks.items() if host not in replaced}
    states = {host: look["founded"] or "empty" for host, look in looks.items()}
    empty = [host for host, state in states.items() if state == "empty"]
    clusters = {host: look["cluster"] for host, look in looks.items() if states[host] != "empty"}
    if damaged := [host for host, cluster in clusters.items() if not cluster]:
        yield (
            f"{damaged[0]}: cluster.json in tinysns_data is damaged: put it back from a backup of this host, or run"
            f" ansible-playbook playbooks/replace.yml -e replace_host={damaged[0]} -e replace_discard=yes"
        )
    elif len(set(clusters.values())) > 1:
        each = ", ".join(f"{host} {cluster}" for host, cluster in clusters.items())
        yield (
            "The data folders belong to different clusters: mount the right disks, or move the"
            f" contents of tinysns_data away on the wrong hosts. {each}"
        )
    elif empty and "founded" in states.values() and 2 * len(lost) >= len(masters):
        yield (
            f"{', '.join(lost)} have lost their data, and replace.yml needs more than half of the masters with theirs."
            " If their disks are not mounted, mount them. Otherwise, restore a backup, or the data of a remaining host,"
            " into a new cluster: see docs/backups.md. To delete all data instead, run ansible-playbook"
            " playbooks/destroy.yml -e destroy_confirm=yes"
        )
    elif empty and "founded" in states.values():
        yield (
            f"{', '.join(empty)}: the data folder is empty, but other masters have data. A master that has lost its"
            " votes cannot rejoin. Mount its disk again, or run ansible-playbook playbooks/replace.yml"
            f" -e replace_host={empty[0]}; --limit 'all:!{':!'.join(empty)}' deploys to the others."
        )
    elif empty and is_installed:
        yield (
            f"{', '.join(empty)}: the data folder is empty, but these hosts belong to a cluster. Mount the data disks,"
            " and deploy again. If the data is lost for good, run ansible-playbook playbooks/destroy.yml"
            " -e destroy_confirm=yes, deploy, and restore a backup."
        )
    elif set(states.values()) - {"founded"} and len(states) < len(masters):
        absent = [host for host in masters if host not in looks]
        yield (
            f"Creating the cluster needs all masters, and this deploy leaves {', '.join(absent)} out: run it without"
            " --limit, with all hosts up."
        )
