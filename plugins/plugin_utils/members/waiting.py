"""Waits for one step of a plan, and describes its progress.

Ansible shows nothing of a command until it ends. A step therefore runs as several *attempts* of `sns members`, each of
which continues where the previous one has timed out, and returns as soon as the step is done.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, Protocol

from .model import PROMOTE, REMOVE, Step

ATTEMPT_SECONDS = 15
PROMOTION_SECONDS = 3600  # a new voter copies all data before it gets its vote
OTHER_STEP_SECONDS = 120
# An attempt needs up to this many status queries, each of which takes up to 9 s while the routers name a dead host.
_QUERIES_PER_ATTEMPT = 5
_OUTCOME_UNKNOWN = 3  # the exit status of `sns` after a timeout

Result = dict[str, Any]  # of Ansible's module `command`


class Shell(Protocol):
    """The host that runs the step, and the operator's terminal."""

    def sns(self, arguments: str) -> Result: ...

    def received_bytes(self) -> int:
        """Return the size of the snapshot that the awaited master is receiving, or 0."""

    def show(self, line: str) -> None: ...

    def now_seconds(self) -> float: ...


def take(step: Step, shell: Shell) -> Result:
    """Return the result of the last attempt."""
    timeout_seconds = PROMOTION_SECONDS if step.option == PROMOTE else OTHER_STEP_SECONDS
    began, attempt_seconds = shell.now_seconds(), ATTEMPT_SECONDS
    while True:
        attempted = shell.now_seconds()
        result = shell.sns(f"members --{step.option} {step.node} --seconds {attempt_seconds}")
        ended = shell.now_seconds()
        is_early = ended - attempted < attempt_seconds / 2  # a broken `sns` exits with the same status, but at once
        if result.get("rc") != _OUTCOME_UNKNOWN or is_early:
            return result
        status = shell.sns("status --json").get("stdout", "")
        attempt_seconds = max(ATTEMPT_SECONDS, round(_QUERIES_PER_ATTEMPT * (shell.now_seconds() - ended)))
        details = [] if step.option == REMOVE else _progress(step.node, status, shell.received_bytes())
        reason = "; ".join(details) or re.sub(r"^sns: not done within .*? s: |; try again$", "", result["stderr"])
        waited_seconds = shell.now_seconds() - began
        awaited = f"{step.host} (node {step.node}) to {_goal(step)}"
        if waited_seconds >= timeout_seconds:
            advice = "Run `sns why` on a master, fix the cause, and repeat this command."
            return result | {"msg": f"Timed out after {timeout_seconds} s waiting for {awaited}: {reason}. {advice}"}
        shell.show(f"Waiting for {awaited} ({waited_seconds:.0f} s of at most {timeout_seconds}): {reason}")


def _goal(step: Step) -> str:
    return {PROMOTE: "catch up and get its vote", REMOVE: "leave the cluster"}.get(step.option, "become a read replica")


def _progress(node: int, status_json: str, received_bytes: int) -> list[str]:
    """Return what this node reports, and how far it is. `status_json` can be empty."""
    status = json.loads(status_json) if status_json.startswith("{") else {}
    masters: list[Mapping[str, Any]] = status.get("masters", [])
    master = next((one for one in masters if one["node"] == node), None)
    leader = next((one for one in masters if one["name"] == status["leader"] and one["node"]), None)
    if master is None or leader is None:  # the cause is then in the verdict on the whole cluster
        return list(status.get("problems", []))
    details = [master["cause"]["sentence"].rstrip(".")] if master["cause"] else []
    if received_bytes:
        details.append(f"{received_bytes / (1 << 20):.1f} MiB of a snapshot received")
    return [*details, f"its log index is {master['applied_index']}, and the leader's is {leader['commit_index']}"]
