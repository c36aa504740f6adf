"""The lookup `decrypted`."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any
from unittest import mock

from ansible import constants
from ansible.errors import AnsibleError
from ansible.plugins.lookup import LookupBase

DOCUMENTATION = """
name: decrypted
short_description: Return the path of a decrypted copy of a file that ansible-vault has encrypted
description:
  - The copy is in a private folder, which a watcher removes when this run ends, even if it is killed.
  - That folder is in memory if C(/dev/shm) has room, so that a power cut leaves no copy either.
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
_MEMORY = "/dev/shm"
_WATCHER = """
trap '' HUP INT
trap 'rm -rf "$2"; exit' TERM
while kill -0 "$1"; do sleep 0.1; done
rm -rf "$2"
"""


def _watched_folder(size_bytes: int) -> Path:
    """Create a private folder that is removed when the playbook ends."""
    fits = os.access(_MEMORY, os.W_OK) and shutil.disk_usage(_MEMORY).free > size_bytes
    folder = tempfile.mkdtemp(prefix="tinysns-decrypted-", dir=_MEMORY if fits else constants.DEFAULT_LOCAL_TMP)
    playbook = os.getppid()  # this process is a worker, which ends with its task
    nothing = subprocess.DEVNULL
    watcher = ("/bin/sh", "-c", _WATCHER, "sh", str(playbook), folder)
    subprocess.Popen(watcher, stdin=nothing, stdout=nothing, stderr=nothing, start_new_session=True)
    return Path(folder)


class LookupModule(LookupBase):
    def run(self, terms: list[str], variables: Any = None, **kwargs: Any) -> list[str]:
        (path,) = terms
        try:
            if not Path(path).is_file():  # opening a pipe could block
                return [path]
            with open(path, "rb") as file:
                if file.read(len(_VAULT)) != _VAULT:
                    return [path]
            folder = _watched_folder(Path(path).stat().st_size // 4)  # a vault has four characters for each byte
            with mock.patch.object(constants, "DEFAULT_LOCAL_TMP", str(folder)):  # where Ansible decrypts to
                decrypted = Path(self._loader.get_real_file(path))
        except (AnsibleError, OSError):
            return [path]
        if decrypted.parent != folder:  # Ansible has not taken it for a vault
            return [path]
        # Before 2.19, Ansible removes the loader's name when the task ends.
        os.link(decrypted, kept := decrypted.with_suffix(".db"))
        self._loader.cleanup_tmp_file(str(decrypted))
        return [str(kept)]
