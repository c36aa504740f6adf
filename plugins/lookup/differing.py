"""The lookup `differing`."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Any

from ansible.plugins.lookup import LookupBase

from ..plugin_utils.sources import content

DOCUMENTATION = """
name: differing
short_description: Select the files and folders that differ from those on the host
description:
  - Compares content, owner and mode with C(cluster_seen.files), and needs no connection.
  - A folder that holds entries of others never differs. It keeps its owner and its mode.
  - Use it as the loop of C(template) and C(file). These start programs on the host even for an unchanged file.
options:
  _terms:
    description:
      - Dictionaries with C(dest) and C(mode), and optionally C(src) and C(owner). The owner is root by default.
      - A C(src) that ends in C(.j2) is a template. An entry without C(src) is a folder.
"""
RETURN = """
_list:
  description: The entries that differ, with C(owner) and C(sha256). That is empty for folders and missing sources.
"""


class LookupModule(LookupBase):
    def run(self, terms: list[dict[str, str]], variables: Any = None, **kwargs: Any) -> list[dict[str, str]]:
        seen = variables["cluster_seen"]
        ours = [entry for entry in terms if entry["dest"] not in seen["shared"]]
        wanted = [{"owner": "root", **entry, "sha256": self._sha256(entry.get("src"), variables)} for entry in ours]
        return [entry for entry in wanted if differs(entry, seen["files"].get(entry["dest"]))]

    def _sha256(self, source: str | None, variables: Any) -> str:
        try:
            return hashlib.sha256(content(source, self._loader, self._templar, variables)).hexdigest() if source else ""
        except FileNotFoundError:  # --check creates no certificates
            return ""


def differs(wanted: Mapping[str, str], found: Mapping[str, str] | None) -> bool:
    return found is None or any(wanted[key] != found[key] for key in ("sha256", "owner", "mode"))
