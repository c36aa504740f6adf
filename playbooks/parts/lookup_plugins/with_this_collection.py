"""The lookup `with_this_collection`. It is outside the collection, so that Ansible finds it without the collection."""

from pathlib import Path
from typing import Any

from ansible.plugins.lookup import LookupBase
from ansible.utils.collection_loader import AnsibleCollectionConfig

DOCUMENTATION = """
name: with_this_collection
short_description: Let Ansible find the collection of this checkout, and return the given file name
description:
  - Ansible searches the folder C(collections) beside the playbook that you run, and not beside an imported one.
    See U(https://github.com/ansible/ansible/issues/85357).
  - Use it as the argument of C(import_tasks), which Ansible evaluates before it loads the roles of later plays.
options:
  _terms: {description: The file to import.}
"""

_PLAYBOOKS = Path(__file__).resolve().parents[2]


class LookupModule(LookupBase):
    def run(self, terms: list[str], variables: Any = None, **kwargs: Any) -> list[str]:
        ours = (_PLAYBOOKS / "collections").resolve()  # an installed collection has none
        searched = [Path(path) for path in AnsibleCollectionConfig.playbook_paths]
        if ours.is_dir() and ours not in map(Path.resolve, searched):
            AnsibleCollectionConfig.playbook_paths = [str(path.parent) for path in (ours, *searched)]
        return terms
