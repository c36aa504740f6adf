"""Checks a deploy before it changes anything. Each problem is a sentence that says what to change."""

import json
from collections.abc import Iterable

from preflight import hosts, settings


def check(lines: Iterable[str]) -> list[str]:
    """Return a sentence for each problem. Raises ValueError for lines that are not JSON.

    `lines`: first the groups of the inventory, then [host, setting, value] for each setting that was set. Two names are
    no settings. "looked" has the output of roles/cluster/templates/look.sh.j2 on the host, which is checked only if all
    settings are right. "replaced" means that the data of the host is known to be lost.
    """
    groups, *facts = (json.loads(line) for line in lines if line.strip())
    given: dict[str, dict[str, object]] = {}
    looks: dict[str, hosts.Look] = {}
    replaced = [host for host, name, _ in facts if name == "replaced"]
    for host, name, value in facts:
        if name == "looked":
            looks[host] = hosts.read_look(value)
        elif name != "replaced":
            given.setdefault(host, {})[name] = value
    return settings.problems(groups, given) or hosts.problems(groups, settings.effective(given), looks, replaced)
