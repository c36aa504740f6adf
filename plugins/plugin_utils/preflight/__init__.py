"""Checks a deploy or a destroy before it changes anything. Each problem is a sentence that says what to change."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from pathlib import Path

from . import certificates, folders, hosts, inventory, settings
from .folders import Facts
from .settings import Values


def deploy_problems(
    groups: Mapping[str, list[str]],
    given: Mapping[str, Values],
    facts: Mapping[str, Facts],
    inaccessible: Mapping[str, str],
    replaced: Collection[str] = (),
    ca: Path | None = None,
    *,
    is_deploy: bool = True,
) -> list[str]:
    """Return all problems of the inventory. If it has none, return all problems of the hosts and the CA.

    `given`: the settings that the operator has set for each host. `facts`: only of the hosts that take part, and empty
    before they are inspected. `replaced`: hosts whose data is known to be lost. `ca`: the CA folder, once it is known.
    `inaccessible`: the sentence of access.py for each host that has one. `is_deploy`: false for other playbooks with
    these checks, which need an installed release that they can operate.
    """
    if found := inventory.problems(groups, given) + settings.problems(given):
        return found
    found = settings.with_hosts({host: [sentence] for host, sentence in inaccessible.items()})
    found += hosts.problems(groups, settings.effective(given), facts, replaced, is_deploy=is_deploy)
    if ca and not inaccessible and not any("error" in one for one in facts.values()):  # its remedies count the hosts
        found += certificates.problems(groups, facts, ca)
    return found


def destroy_problems(given: Mapping[str, Values], facts: Mapping[str, Facts]) -> list[str]:
    """Return the reasons not to delete the folders that the settings name."""
    effective = settings.effective(given)
    return settings.destroy_problems(effective) or folders.destroy_problems(effective, facts)
