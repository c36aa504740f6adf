"""The filter `interrupted_restores`."""

from collections.abc import Mapping, Sequence
from typing import Any

DOCUMENTATION = """
name: interrupted_restores
short_description: Find the plans that interrupted restores of a backup have left on the hosts
description:
  - A restore continues a plan only if that has replaced the data of a host. Otherwise, the log may have passed it.
  - If all hosts are in the new cluster and its log has grown, that restore is complete.
positional: checksum
options:
  _input: {description: The answer of C(sns restore look) on each host., type: list}
  checksum: {description: The SHA-256 of the backup., type: str}
"""
RETURN = """
_value:
  description: C(clusters) has the cluster ids of all plans, and C(plans) the plans that can continue.
"""


def interrupted_restores(hosts: Sequence[Mapping[str, Any]], checksum: str) -> dict[str, list[Any]]:
    plans = [host["plan"] for host in hosts if host["plan"] and host["plan"]["backup"] == checksum]
    planned, held = [plan["cluster_id"] for plan in plans], {host["cluster_id"] for host in hosts}
    is_one_cluster = len(held) == 1 and all(host["state"] == "founded" for host in hosts)
    logs = [host["applied_index"] for host in hosts if is_one_cluster or host["cluster_id"] not in planned]
    open_plans = [plan for plan in plans if plan["cluster_id"] in held and plan["applied_index"] >= max([0, *logs])]
    return {"clusters": planned, "plans": open_plans}


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"interrupted_restores": interrupted_restores}
