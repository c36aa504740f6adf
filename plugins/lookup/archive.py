"""The lookup `archive`."""

import io
import tarfile
import tempfile
from typing import Any

from ansible import constants
from ansible.plugins.lookup import LookupBase

from ..plugin_utils.sources import content

DOCUMENTATION = """
name: archive
short_description: Pack the content of files for a host into one tar
description:
  - The tar has one folder, which only root can read. The name of each file is the number of its entry, from 1.
  - The tar is in Ansible's private temporary folder on the control machine. Ansible removes that unless it is killed.
  - One C(unarchive) then installs all files. The module C(archive) is in another collection, and renders no templates.
options:
  _terms:
    description: Entries that the lookup C(tinysns.cluster.differing) has returned. Folders are left out.
  folder:
    description: The name of the folder in the tar.
    required: true
"""
RETURN = """
_raw:
  description: The path of the tar.
"""


class LookupModule(LookupBase):
    def run(self, terms: list[dict[str, str]], variables: Any = None, **kwargs: Any) -> list[str]:
        folder = tarfile.TarInfo(kwargs["folder"])
        folder.type, folder.mode = tarfile.DIRTYPE, 0o700
        with (
            tempfile.NamedTemporaryFile(dir=constants.DEFAULT_LOCAL_TMP, suffix=".tar", delete=False) as file,
            tarfile.open(fileobj=file, mode="w") as archive,
        ):
            archive.addfile(folder)
            for number, entry in enumerate(terms, 1):
                if "src" in entry:
                    data = content(entry["src"], self._loader, self._templar, variables)
                    header = tarfile.TarInfo(f"{folder.name}/{number}")
                    header.size, header.mode = len(data), 0o600
                    archive.addfile(header, io.BytesIO(data))
        return [file.name]
