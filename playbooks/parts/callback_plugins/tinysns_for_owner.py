"""Every playbook imports a file beside this folder, so Ansible loads this callback without a setting."""

import atexit
import os
import subprocess
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

DOCUMENTATION = """
name: tinysns_for_owner
type: aggregate
short_description: Give the files that root has created in a checkout to its owner, when the playbook ends
description:
  - The lab needs root, and playbooks write releases, logs and backups into the checkout.
"""

_CHECKOUT = Path(__file__).resolve().parents[3]


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "tinysns_for_owner"
    CALLBACK_NEEDS_ENABLED = False

    def v2_playbook_on_start(self, playbook: Any) -> None:
        if os.geteuid() == 0 and _CHECKOUT.stat().st_uid != 0:
            # At the exit, because Ansible reports no end after an error or Ctrl-C.
            atexit.register(subprocess.run, (_CHECKOUT / "scripts/for_owner", "true"), check=False)
