"""The lookup `tinysns_collection`. It is outside the collection, so that every Ansible can find and load it."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any, NoReturn

from ansible.plugins.lookup import LookupBase
from ansible.release import __version__
from ansible.utils import collection_loader

DOCUMENTATION = """
name: tinysns_collection
short_description: Let Ansible find the collection of this checkout, and return the given file name
description:
  - Ansible searches the folder C(collections) beside the playbook that you run, and not beside an imported one.
    See U(https://github.com/ansible/ansible/issues/85357).
  - Use it as the argument of C(import_tasks), which Ansible evaluates before it loads the roles of later plays.
  - It ends an Ansible that cannot load these roles. A task would come too late, because Ansible first loads all plays.
options:
  _terms: {description: The file to import.}
"""

OLDEST_ANSIBLE = (2, 14)  # as in meta/runtime.yml
_PLAYBOOKS = Path(__file__).resolve().parents[2]
_CANNOT_LOAD = 4  # Ansible's exit status for that


class LookupModule(LookupBase):
    def run(self, terms: list[str], variables: Any = None, **kwargs: Any) -> list[str]:
        ours = (_PLAYBOOKS / "collections").resolve()  # an installed collection has none
        if tuple(map(int, __version__.split(".")[:2])) < OLDEST_ANSIBLE:
            remedy = "run `make setup`, and use .venv/bin/ansible-playbook" if ours.exists() else "upgrade it"
            oldest = ".".join(map(str, OLDEST_ANSIBLE))
            _refuse(f"This is Ansible {__version__}, and the playbooks need ansible-core {oldest} or newer: {remedy}.")
        if ours.is_file():
            _refuse(f"{ours} is not a symbolic link: clone again with `git clone -c core.symlinks=true`.")
        config = collection_loader.AnsibleCollectionConfig
        searched = [Path(path) for path in config.playbook_paths]
        if ours.is_dir() and ours not in map(Path.resolve, searched):
            config.playbook_paths = [str(path.parent) for path in (ours, *searched)]
        return terms


def _refuse(sentence: str) -> NoReturn:
    """Ansible would wrap an exception in advice about templates."""
    print(f"[ERROR]: {sentence}", file=sys.stderr)
    sys.exit(_CANNOT_LOAD)
