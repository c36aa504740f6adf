"""The callback `for_owner`."""

import atexit
import os
import subprocess
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

DOCUMENTATION = """
name: for_owner
type: aggregate
short_description: Give the files that root has created in a checkout to its owner, when the playbook ends
description:
  - The lab needs root, and playbooks write releases, logs and backups into the checkout.
"""

_SCRIPT = Path(__file__).resolve().parents[2] / "scripts/for_owner"


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "tinysns.cluster.for_owner"
    CALLBACK_NEEDS_ENABLED = True

    def v2_playbook_on_start(self, playbook: Any) -> None:
        if os.geteuid() == 0:  # at the exit, because Ansible reports no end after an error or Ctrl-C
            atexit.register(subprocess.run, (_SCRIPT, "true"), check=False)
