"""The callback `active_plays`."""

from __future__ import annotations

from typing import Any

from ansible.plugins.callback import default

DOCUMENTATION = """
name: active_plays
type: stdout
short_description: Print Ansible's default output, without the plays that skip all their tasks
description:
  - Ansible names such a play even without C(display_skipped_hosts), so it seems to restart or remove something.
extends_documentation_fragment:
  - default_callback
  - result_format_callback
"""


class CallbackModule(default.CallbackModule):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "stdout"
    CALLBACK_NAME = "tinysns.cluster.active_plays"

    _is_play_hidden = False

    def v2_playbook_on_play_start(self, play: Any) -> None:
        self._play, self._is_play_hidden = play, True
        if self.get_option("display_skipped_hosts"):
            self._show_play()

    def v2_playbook_on_no_hosts_matched(self) -> None:
        if not self._is_play_hidden:
            super().v2_playbook_on_no_hosts_matched()

    def _print_task_banner(self, task: Any) -> None:
        self._show_play()
        super()._print_task_banner(task)

    def _show_play(self) -> None:
        if self._is_play_hidden:
            self._is_play_hidden = False
            super().v2_playbook_on_play_start(self._play)
