"""Finds hosts on which a deploy cannot log in, become root, or take its lock."""

from collections.abc import Mapping
from typing import Any

_SSH_OPTIONS = {"ansible_user": "-l", "ansible_port": "-p"}


def problem(host: str, variables: Mapping[str, Any]) -> str:
    """Return a sentence, or "". `variables` has the results of the tasks that tried it."""
    root = variables.get("cluster_root", {})
    reason = " ".join(str(root.get("msg", "")).split())
    if not root.get("unreachable"):
        of_lock = str(variables.get("lock_problems", {}).get(host, ""))
        return reason if reason == of_lock else f"{reason} {of_lock}".strip()  # without root, both have one sentence
    if variables.get("cluster_may_be_absent"):
        return ""
    address = variables.get("ansible_host", host)
    if "power_on" in variables:
        remedy = f"Is it off? `{variables['power_on']}` boots it."
    else:
        options = "".join(f"{flag} {variables[name]} " for name, flag in _SSH_OPTIONS.items() if name in variables)
        remedy = f"Try `ssh {options}{address}`, and accept its host key. If it asks for a password, add -k."
    return (
        f"{address} cannot be reached over SSH: {reason.rstrip('.')}. {remedy}"
        " (-e skip_unreachable=true deploys to the others.)"
    )
