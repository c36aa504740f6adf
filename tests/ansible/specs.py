"""What the roles declare in their argument specs."""

from typing import Any

import yaml

from tests.ansible.playbook import REPOSITORY

ROLES = sorted(path.parents[1] for path in (REPOSITORY / "roles").glob("*/meta/argument_specs.yml"))

SET_ALONE = ("tinysns_plaintext", "master_max_waiting_calls")
"""Settings whose examples do not go with those of the others: they need TLS, and course clients on a router."""


def options(role: str) -> dict[str, dict[str, Any]]:
    """All settings that this role declares, by name."""
    specs = yaml.safe_load((REPOSITORY / "roles" / role / "meta" / "argument_specs.yml").read_text())
    return {
        name: option
        for entry_point in specs["argument_specs"].values()
        for name, option in entry_point.get("options", {}).items()
    }


def specifications() -> dict[str, dict[str, Any]]:
    """Those of all roles."""
    return {name: option for role in ROLES for name, option in options(role.name).items()}
