"""The lookup `importers`."""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from ansible import context
from ansible.errors import AnsibleError
from ansible.plugins.lookup import LookupBase

from ..plugin_utils.preflight.settings import specifications

DOCUMENTATION = """
name: importers
short_description: List the playbooks of the command line that are not those of this collection
description:
  - It is empty if you run a playbook of this collection yourself.
  - Imported plays cannot see C(group_vars) and C(host_vars) beside such a playbook, unless the inventory is there.
  - No variable of Ansible says whether another playbook has imported this one.
"""
RETURN = """
_list:
  description: Dictionaries with the C(path) of a playbook, and C(warnings) about the settings that are ignored.
"""

_ROOT = Path(__file__).resolve().parents[2]


class LookupModule(LookupBase):
    def run(self, terms: list[str], variables: Any = None, **kwargs: Any) -> list[dict[str, object]]:
        paths = [Path(name).absolute() for name in context.CLIARGS["args"] if not _is_ours(name)]
        return [{"path": str(path), "warnings": list(self._ignored(path.parent, variables))} for path in paths]

    def _ignored(self, folder: Path, variables: Any) -> Iterator[str]:
        sources = map(Path, variables["ansible_inventory_sources"])
        visible = [source if source.is_dir() else source.parent for source in sources]
        hosts = variables["groups"].get("tinysns_hosts", [])
        groups = [group for group, members in variables["groups"].items() if set(members) & set(hosts)]
        for kind, names in (("group_vars", groups), ("host_vars", hosts)):
            if (folder / kind).resolve() in [(other / kind).resolve() for other in visible]:
                continue
            files = (file for name in names for file in self._loader.find_vars_files(str(folder / kind), name))
            for file in map(os.fsdecode, files):  # older versions of Ansible return bytes
                for setting in self._settings(file):
                    yield f"{setting} in {file} is ignored by imported playbooks: move it to the inventory."

    def _settings(self, file: str) -> list[str]:
        try:
            content = self._loader.load_from_file(file)
        except AnsibleError:  # the file is for other plays, and may need a vault password that this run lacks
            return []
        return [name for name in content if name in specifications()] if isinstance(content, Mapping) else []


def _is_ours(playbook: str) -> bool:
    path = Path(playbook).resolve()
    return playbook.startswith("tinysns.cluster.") or path == _ROOT / "deploy.yml" or path.parent == _ROOT / "playbooks"
