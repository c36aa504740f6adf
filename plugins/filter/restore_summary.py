"""The filter `restore_summary`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

DOCUMENTATION = """
name: restore_summary
short_description: Compare a backup with the data that a restore would replace
description: The numbers of a cluster are those of its most advanced host that can count them.
positional: hosts
options:
  _input: {description: The output of C(scripts/check_backup --json)., type: dict}
  hosts: {description: The output of C(sns restore look) for each host name., type: dict}
"""
RETURN = """
_value:
  description: The lines to show.
"""

_NO_ID = (None, "", "unknown")
_NO_CHECKSUM = "none, so changes to the file go unnoticed: it was edited, or is of release 0.7.0 or earlier"
_INEXACT = (
    "after so many restores, positions exceed what a JSON number holds exactly. If this cluster is only for drills,"
    " uninstall it, and delete its lines from pki/restores.log"
)


def restore_summary(backup: Mapping[str, Any], hosts: Mapping[str, Mapping[str, Any]]) -> list[str]:
    clusters: dict[str, list[str]] = {}
    for name, held in hosts.items():
        clusters.setdefault(held["cluster_id"], []).append(name)
    if backup["cluster_id"] in _NO_ID:
        origin = "an unknown cluster"
    else:
        origin = f"{'the same' if backup['cluster_id'] in clusters else 'another'} cluster, {backup['cluster_id']}"
    lines = [
        f"backup    {_counts(backup)}",
        f"origin    {origin}",
        f"checksum  {'right' if backup['has_checksum'] else _NO_CHECKSUM}",
    ]
    for cluster_id, names in clusters.items():
        newest_first = sorted((hosts[name] for name in names), key=lambda held: -held["applied_index"])
        cluster = f"cluster {cluster_id}" if cluster_id else "no cluster"
        lines.append(f"replaces  {_counts(*newest_first)} of {cluster} on {', '.join(names)}")
    if not backup.get("is_exact", True):
        lines.append(f"WARNING   {_INEXACT}")
    return lines


def _counts(*copies: Mapping[str, Any]) -> str:
    """Use the first copy that has each number. One that cannot be read is None or negative."""
    words = []
    for kind in ("users", "posts"):
        known = [copy[kind] for copy in copies if copy[kind] is not None and copy[kind] >= 0]
        words.append(f"{known[0]:,} {kind}" if known else f"an unknown number of {kind}")
    return " and ".join(words)


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"restore_summary": restore_summary}
