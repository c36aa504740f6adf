"""The lookup `differing`."""

import hashlib
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible.plugins.loader import lookup_loader
from ansible.plugins.lookup import LookupBase

DOCUMENTATION = """
name: differing
short_description: Select the files and folders that differ from those on the host
description:
  - Compares content, owner and mode with C(cluster_seen.files), and needs no connection.
  - Use it as the loop of C(template), C(copy) and C(file). These start two programs on the host for an unchanged file.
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
        wanted = [{"owner": "root", **entry, "sha256": self._sha256(entry.get("src"), variables)} for entry in terms]
        return [entry for entry in wanted if differs(entry, variables["cluster_seen"]["files"].get(entry["dest"]))]

    def _sha256(self, source: str | None, variables: Any) -> str:
        if source and source.endswith(".j2"):
            template = lookup_loader.get("ansible.builtin.template", loader=self._loader, templar=self._templar)
            return hashlib.sha256(template.run([source], variables)[0].encode()).hexdigest()
        return hashlib.sha256(Path(source).read_bytes()).hexdigest() if source and Path(source).exists() else ""


def differs(wanted: Mapping[str, str], found: Mapping[str, str] | None) -> bool:
    return found is None or any(wanted[key] != found[key] for key in ("sha256", "owner", "mode"))
