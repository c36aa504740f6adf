"""The callback `durations`."""

import os
import time
from collections import defaultdict
from typing import Any

from ansible.plugins.callback import CallbackBase

DOCUMENTATION = """
name: durations
type: aggregate
short_description: Show at the end of a playbook which tasks took longest
description:
  - C(make deploy-profile) uses it. Ansible's own C(profile_tasks) is in a collection that would have to be downloaded.
  - It also divides the total by E(NOTHING_MS), the duration of a task that does nothing on the same hosts.
"""

_SHOWN = 20


class CallbackModule(CallbackBase):
    """Measures each task until the next one begins. This includes all hosts and Ansible's own work."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "tinysns.cluster.durations"
    CALLBACK_NEEDS_ENABLED = True

    def __init__(self) -> None:
        super().__init__()
        self._seconds: dict[str, float] = defaultdict(float)
        self._name, self._since = "Ansible starts", time.monotonic()

    def v2_playbook_on_play_start(self, play: Any) -> None:
        self._next("plays begin")

    def v2_playbook_on_task_start(self, task: Any, is_conditional: bool) -> None:
        self._next(task.get_name())

    def v2_playbook_on_stats(self, stats: Any) -> None:
        self._next("")
        total = sum(self._seconds.values())
        nothing = int(os.environ.get("NOTHING_MS", "0")) / 1000
        compared = f", {total / nothing:.1f} times as long as `ansible -m command -a true`" if nothing else ""
        self._display.display(f"{total:6.1f} s{compared}; most of it:")
        for name, seconds in sorted(self._seconds.items(), key=lambda item: -item[1])[:_SHOWN]:
            self._display.display(f"{seconds:6.1f} s  {name}")

    def _next(self, name: str) -> None:
        now = time.monotonic()
        self._seconds[self._name] += now - self._since
        self._name, self._since = name, now
