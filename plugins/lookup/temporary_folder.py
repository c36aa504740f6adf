"""The lookup `temporary_folder`."""

from typing import Any

from ansible import constants
from ansible.plugins.lookup import LookupBase

DOCUMENTATION = """
name: temporary_folder
short_description: Return the private temporary folder of this run on the control machine
description:
  - Files in it stay from task to task. Ansible removes it at the end of the run, unless it is killed.
  - The lookup C(config) cannot return this folder, because it creates another one for each call. Depending on the
    version of Python, that one is removed when the task ends, or never.
"""
RETURN = """
_raw:
  description: The path of the folder.
"""


class LookupModule(LookupBase):
    def run(self, terms: list[str], variables: Any = None, **kwargs: Any) -> list[str]:
        return [constants.DEFAULT_LOCAL_TMP]
