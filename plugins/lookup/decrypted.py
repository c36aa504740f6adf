"""The lookup `decrypted`."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from ansible import constants
from ansible.errors import AnsibleError
from ansible.plugins.lookup import LookupBase

DOCUMENTATION = """
name: decrypted
short_description: Return the path of a decrypted copy of a file that ansible-vault has encrypted
description:
  - The copy is in the private temporary folder of this run, which Ansible removes at the end, unless it is killed.
  - The path is returned unchanged if the file is not encrypted, or cannot be read or decrypted. The caller says why.
  - The lookup C(unvault) returns the content as text, which a binary file does not survive.
options:
  _terms: {description: The absolute path of the file., required: true}
"""
RETURN = """
_raw:
  description: The path of the copy, or that of the file.
"""

_VAULT = b"$ANSIBLE_VAULT"


class LookupModule(LookupBase):
    def run(self, terms: list[str], variables: Any = None, **kwargs: Any) -> list[str]:
        (path,) = terms
        try:
            if not Path(path).is_file():  # opening a pipe could block
                return [path]
            with open(path, "rb") as file:
                if file.read(len(_VAULT)) != _VAULT:
                    return [path]
            decrypted = Path(self._loader.get_real_file(path))
        except (AnsibleError, OSError):
            return [path]
        if decrypted.parent != Path(constants.DEFAULT_LOCAL_TMP):  # Ansible has not taken it for a vault
            return [path]
        # Before 2.19, Ansible removes the loader's name when the task ends.
        os.link(decrypted, kept := decrypted.with_suffix(".db"))
        self._loader.cleanup_tmp_file(str(decrypted))
        return [str(kept)]
