"""Inventories of the lab's hosts, for tests that change the members or the settings."""

from pathlib import Path
from typing import Any

import yaml

from tests.ansible.playbook import REPOSITORY


def inventory(masters: str = "1234", readers: str = "", *, router: str = "", **settings: object) -> dict[str, Any]:
    """Each digit is a host. By default, the first master has the router."""
    content = yaml.safe_load((REPOSITORY / "inventory/lab-readers.yml").read_text())
    for group, digits in (("router", router or masters[0]), ("masters", masters), ("readers", readers)):
        content["all"]["children"][group]["hosts"] = {f"h{digit}": {} for digit in digits}
    content["all"]["vars"] |= settings
    return content


def write(folder: Path, content: dict[str, Any]) -> str:
    """Return the path of the file, which is the same for every inventory in this folder."""
    (folder / "hosts.yml").write_text(yaml.safe_dump(content))
    return str(folder / "hosts.yml")
