"""Checks a deploy or a destroy before it changes anything. Each problem is a sentence that says what to change."""

import json
from collections.abc import Iterable
from pathlib import Path

from preflight import certificates, folders, hosts, settings


def check(lines: Iterable[str], purpose: str = "deploy") -> list[str]:
    """Return a sentence for each problem. Raises ValueError for lines that are not JSON.

    `purpose`: "deploy" or "destroy".
    `lines`: first the groups of the inventory, then [host, setting, value] for each setting that was set. Three names
    are no settings. "looked" has the output of roles/cluster/templates/look.sh.j2 on the host, which is checked only if
    all settings are right. "replaced" means that the data of the host is known to be lost. "ca" is the CA folder.
    """
    groups, *facts = (json.loads(line) for line in lines if line.strip())
    given: dict[str, dict[str, object]] = {}
    for host, name, value in facts:
        if name not in ("looked", "replaced", "ca"):
            given.setdefault(host, {})[name] = value
    looks = {host: hosts.read_look(value) for host, name, value in facts if name == "looked"}
    replaced = [host for host, name, _ in facts if name == "replaced"]
    ca = next((Path(value) for _, name, value in facts if name == "ca"), None)
    effective = settings.effective(given)
    if purpose == "destroy":
        return settings.destroy_problems(effective) or folders.destroy_problems(effective, looks)
    found = settings.problems(groups, given) or hosts.problems(groups, effective, looks, replaced)
    return found or (certificates.problems(groups, looks, ca) if ca else [])
