"""The filter `health`."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

DOCUMENTATION = """
name: health
short_description: Sum up the answer of C(sns status --json)
description: A master counts as down unless the answer shows that it serves, or has only stepped aside.
positional: voters
options:
  _input: {description: The registered result of the command. It may have failed or been skipped., type: dict}
  voters: {description: The names of the masters that vote., type: list}
"""
RETURN = """
_value:
  description:
    - C(answered), C(healthy) and C(leaderless) are booleans. Readers do not count for C(healthy).
    - C(leader) is a name or empty, and C(commit_index) is the leader's. C(backup_routers) is their number.
    - C(serving) lists masters and readers, the most advanced last. C(lag) has the log entries that each of these lacks.
    - C(with_clients) has those of C(serving) that neither are aside nor have wrong data, by name.
    - C(down) lists the voters that neither serve nor are aside. C(problems) has sentences.
    - C(dispute) is a sentence if masters have different data and no majority agrees, and else empty.
    - C(level) is the leader's. C(release_level) is the highest that all masters can apply, or 0 if one reports none.
    - C(converting) lists the masters that are adding page checksums, or are being restarted.
      C(unconverted) has a sentence for each master that lacks them.
"""


def health(result: Mapping[str, Any], voters: Sequence[str]) -> dict[str, Any]:
    answered = result.get("stdout", "").startswith("{")
    status = json.loads(result["stdout"]) if answered else {}
    # While a host changes its address, routers list its master twice. The entry that serves counts.
    masters = {one["name"]: one for one in sorted(status.get("masters", []), key=_is_up)}
    applied = {name: master.get("applied_index", 0) for name, master in masters.items()}
    serving = sorted((name for name, master in masters.items() if _is_up(master)), key=applied.__getitem__)
    leader = status.get("leader") or ""
    down = [name for name in voters if name not in serving]
    listed = {one["name"] for one in masters.get(leader, {}).get("listed", [])} | masters.keys()
    of_data = [one.get("data_cause") or {} for one in masters.values()]
    lacking = {name: one for name, one in sorted(masters.items()) if not one.get("has_checksums")}
    supervised = {one["name"] for one in status.get("slaves", []) if one.get("state") and not _cannot_start(one)}
    return {
        "answered": answered,
        "healthy": not down and status.get("voters_healthy", False),
        "leaderless": bool(masters) and not leader and all(one.get("role") != "leader" for one in masters.values()),
        "leader": leader,
        "commit_index": masters.get(leader, {}).get("commit_index", 0),
        "backup_routers": len(status.get("backup_routers", [])),
        "serving": serving,
        "with_clients": sorted(name for name in serving if masters[name]["serving"]),
        "lag": {name: max(applied.values()) - applied[name] for name in serving},
        "down": down,
        "level": masters.get(leader, {}).get("level", 0),
        "release_level": min((masters.get(name, {}).get("release_level", 0) for name in listed), default=0),
        "converting": [name for name, one in lacking.items() if not one.get("checksum_cause") and name in supervised],
        "unconverted": [
            (one.get("checksum_cause") or {}).get("sentence", f"{name} has no page checksums yet")
            for name, one in lacking.items()
        ],
        "problems": status.get("problems", []),
        "dispute": next((cause["sentence"] for cause in of_data if cause.get("code") == "data_disputed"), ""),
    }


def _is_up(master: Mapping[str, Any]) -> bool:
    """A master that is aside, or has wrong data, is a part of the quorum, so it must restart in its turn."""
    return bool(master["serving"] or master.get("aside") or (master.get("cause") or {}).get("code") == "data_differs")


def _cannot_start(slave: Mapping[str, Any]) -> bool:
    code = (slave.get("master_cause") or {}).get("code", "starting")
    return not slave.get("master_incarnation") and code not in ("starting", "repairing")


class FilterModule:
    def filters(self) -> dict[str, Any]:
        return {"health": health}
