"""The lookup `archive`."""

import io
import tarfile
import tempfile
import time
from typing import Any

from ansible import constants
from ansible.plugins.lookup import LookupBase

from ..plugin_utils.sources import content

DOCUMENTATION = """
name: archive
short_description: Pack files for a host into one tar, which C(unarchive) unpacks in C(/)
description:
  - The tar is in Ansible's private temporary folder on the control machine, which ends with the playbook.
options:
  _terms:
    description: Entries that the lookup C(tinysns.cluster.differing) has returned.
"""
RETURN = """
_raw:
  description: The path of the tar.
"""


class LookupModule(LookupBase):
    def run(self, terms: list[dict[str, str]], variables: Any = None, **kwargs: Any) -> list[str]:
        with (
            tempfile.NamedTemporaryFile(dir=constants.DEFAULT_LOCAL_TMP, suffix=".tar", delete=False) as file,
            tarfile.open(fileobj=file, mode="w") as archive,
        ):
            for entry in terms:
                data = content(entry["src"], self._loader, self._templar, variables) if "src" in entry else b""
                archive.addfile(_header(entry, len(data)), io.BytesIO(data))
        return [file.name]


def _header(entry: dict[str, str], size_bytes: int) -> tarfile.TarInfo:
    header = tarfile.TarInfo(entry["dest"].lstrip("/"))
    header.type = tarfile.REGTYPE if "src" in entry else tarfile.DIRTYPE
    header.size, header.mode, header.mtime = size_bytes, int(entry["mode"], 8), int(time.time())
    header.uname, header.gname = entry["owner"], "root"
    return header
