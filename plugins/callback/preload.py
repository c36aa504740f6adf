"""The callback `preload`."""

import gc
from typing import Any

from ansible.plugins.callback import CallbackBase
from ansible.plugins.loader import filter_loader, lookup_loader, test_loader

DOCUMENTATION = """
name: preload
type: aggregate
short_description: Make playbooks faster; they work the same without it
description:
  - Ansible forks a worker for each task and host, and each worker would load the same plugins again.
  - Its garbage collector would also write to all objects of the parent, so that the kernel must copy their memory.
"""

_LOOKUPS = ("env", "ansible.builtin.file", "ansible.builtin.template", "tinysns.cluster.differing")
_FILTERS = ("bool", "default", "first", "from_json", "join", "length", "map", "selectattr", "unique")  # the most used
# One of each module. Ansible keeps no byte code for them.
_OWN_FILTERS = ("health", "layout", "problems", "host_to_ask")


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "tinysns.cluster.preload"
    CALLBACK_NEEDS_ENABLED = True

    def v2_playbook_on_start(self, playbook: Any) -> None:
        for name in _LOOKUPS:
            lookup_loader.get(name, class_only=True)
        for name in (*_FILTERS, *(f"tinysns.cluster.{name}" for name in _OWN_FILTERS)):
            filter_loader.get(name)
        test_loader.get("search")

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:
        gc.freeze()
